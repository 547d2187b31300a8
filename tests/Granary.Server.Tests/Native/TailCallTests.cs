using System.Buffers.Binary;
using System.Text;
using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>No method of the native server ends with a jump to its own start.</summary>
/// <remarks>
/// To stop a thread for a garbage collection, the runtime replaces the return address of the running method. On x64, .NET 10 does not
/// recognize an epilog that ends with such a jump. It then miscalculates that address, and overwrites a variable of the caller.
/// </remarks>
public sealed class TailCallTests
{
    private const byte Jump = 0xe9;
    private const int JumpBytes = 5;

    // The search table of .eh_frame_hdr has each function's start and its unwind entry, both relative to the section.
    private const int SearchTableOffset = 12;
    private const int SearchEntryBytes = 8;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public void No_epilog_jumps_to_the_start_of_its_own_method()
    {
        Assert.True(GranaryProgram.IsNative, "This test reads the native server: run it with tests/run --native.");
        var program = File.ReadAllBytes(GranaryProgram.UnderTest);
        var code = SectionOf(program, "__managedcode");
        var starts = MethodStarts(program, code);
        Assert.InRange(starts.Count, 10_000, int.MaxValue);

        var affected = starts.Zip(starts.Skip(1).Append(code.Bytes.Length))
            .Where(method => JumpsToItsStart(code.Bytes.Span[method.First..method.Second]))
            .Select(method => $"0x{code.Address + method.First:x}")
            .ToList();

        Assert.True(affected.Count == 0, $"{affected.Count} methods have such a tail call, for example at {affected.FirstOrDefault()}.");
    }

    private static bool JumpsToItsStart(ReadOnlySpan<byte> method)
    {
        for (var at = 0; at + JumpBytes <= method.Length; at++)
        {
            if (method[at] == Jump && Int32At(method, at + 1) == -(at + JumpBytes) && EndsEpilog(method[..at]))
            {
                return true;
            }
        }

        return false;
    }

    // An epilog ends with "pop" or "add rsp". Without one, the jump is a loop in a method that has no stack frame.
    private static bool EndsEpilog(ReadOnlySpan<byte> code) =>
        code is [.., >= 0x58 and <= 0x5f] or [.., 0x48, 0x83, 0xc4, _] or [.., 0x48, 0x81, 0xc4, _, _, _, _];

    // The offsets in the section, in ascending order.
    private static List<int> MethodStarts(byte[] program, Section code)
    {
        var table = SectionOf(program, ".eh_frame_hdr");
        List<int> starts = [];
        for (var at = SearchTableOffset; at < table.Bytes.Length; at += SearchEntryBytes)
        {
            var start = table.Address + Int32At(table.Bytes.Span, at) - code.Address;
            if (start >= 0 && start < code.Bytes.Length)
            {
                starts.Add((int)start);
            }
        }

        return starts;
    }

    // The offsets are those of the headers of a 64-bit ELF file.
    private static Section SectionOf(byte[] program, string name)
    {
        var firstHeader = Int32At(program, 0x28);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(program.AsSpan(0x3c));
        var namesIndex = BinaryPrimitives.ReadUInt16LittleEndian(program.AsSpan(0x3e));
        var headers = Enumerable.Range(0, count).Select(index => firstHeader + (index * 0x40)).ToList();
        var names = Int32At(program, headers[namesIndex] + 0x18);
        var wanted = Encoding.ASCII.GetBytes($"{name}\0");

        var header = Assert.Single(headers, header => program.AsSpan(names + Int32At(program, header)).StartsWith(wanted));
        var address = BinaryPrimitives.ReadInt64LittleEndian(program.AsSpan(header + 0x10));
        return new Section(address, program.AsMemory(Int32At(program, header + 0x18), Int32At(program, header + 0x20)));
    }

    private static int Int32At(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadInt32LittleEndian(bytes[offset..]);

    private sealed record Section(long Address, ReadOnlyMemory<byte> Bytes);
}
