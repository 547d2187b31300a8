namespace Granary.Fuzz.Tests;

/// <summary>One input of a target.</summary>
/// <param name="To">The input's destination: a method, a path or a file.</param>
/// <param name="Bytes">The input's bytes.</param>
internal sealed record FuzzInput(string To, byte[] Bytes);
