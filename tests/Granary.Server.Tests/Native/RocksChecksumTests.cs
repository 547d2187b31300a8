using System.Runtime.InteropServices;
using Granary.Server.Native;
using Granary.Storage.Stores.Rocks;
using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>These tests fail if a new RocksDB renames its checksum function, changes it, or calls it without the dynamic linker.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class RocksChecksumTests
{
    private delegate uint Extend(uint checksum, ref byte data, nuint length);

    [Fact]
    public void The_replacement_returns_the_same_checksums_as_RocksDB()
    {
        var library = NativeLibrary.Load("rocksdb", typeof(RocksStore).Assembly, searchPath: null);
        var original = Marshal.GetDelegateForFunctionPointer<Extend>(NativeLibrary.GetExport(library, RocksChecksum.Symbol));
        var replacement = Marshal.GetDelegateForFunctionPointer<Extend>(RocksChecksum.Address);
        var random = new Random(Seeds.Next());
        var bytes = new byte[5000];
        random.NextBytes(bytes);
        for (nuint length = 0; length < 4900; length++)
        {
            var before = (uint)random.NextInt64();
            ref var start = ref bytes[random.Next(100)];
            Assert.Equal(original(before, ref start, length), replacement(before, ref start, length));
        }
    }

    [Fact]
    public async Task RocksDB_calls_the_replacement_in_the_native_server()
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary);
        server.Variables["LD_DEBUG"] = "bindings";
        server.Variables["LD_DEBUG_OUTPUT"] = Path.Combine(server.Home, "bindings");

        await server.StartAgain(TestContext.Current.CancellationToken);

        var bindings = Directory.GetFiles(server.Home, "bindings.*").SelectMany(File.ReadLines);
        var binding = bindings.First(static line => line.Contains(RocksChecksum.Symbol, StringComparison.Ordinal));
        var isExported = GranaryProgram.IsNative && RuntimeInformation.OSArchitecture == Architecture.X64;
        var provider = isExported ? Path.GetFileName(GranaryProgram.UnderTest) : "librocksdb.so";
        Assert.Matches($@"librocksdb\.so \[0\] to .*/{provider} \[0\]", binding);
    }
}
