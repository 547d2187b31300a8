namespace Granary.Settings;

/// <summary>Flags that the help lists under one heading.</summary>
internal sealed record FlagTopic(string Title, IReadOnlyList<Flag> Flags);
