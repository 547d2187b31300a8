using System.Security.Cryptography;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.DataProtection.Tests;

/// <summary>Data that one process of an application protects can be read by its other processes, and by no other application.</summary>
public sealed class KeyTests(BothServers servers) : IDisposable
{
    private readonly string _prefix = servers.NewPrefix();
    private readonly RecordedLog _log = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Data_that_one_process_protects_is_read_by_another_and_after_a_restart(Product product)
    {
        byte[] cookie;
        await using (var first = Process(servers.Of(product), _prefix))
        {
            cookie = Protector(first).Protect([1, 2, 3]);
            await using var second = Process(servers.Of(product), _prefix);
            Assert.Equal([1, 2, 3], Protector(second).Unprotect(cookie));
        }

        await using var again = Process(servers.Of(product), _prefix);
        Assert.Equal([1, 2, 3], Protector(again).Unprotect(cookie));
        await using var stranger = Process(servers.Of(product), _prefix + "else/");
        Assert.Throws<CryptographicException>(() => Protector(stranger).Unprotect(cookie));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_key_that_is_revoked_or_deleted_is_so_for_all(Product product)
    {
        await using var first = Process(servers.Of(product), _prefix);
        var cookie = Protector(first).Protect([1, 2, 3]);
        var keys = first.GetRequiredService<IKeyManager>();
        var key = Assert.Single(keys.GetAllKeys());
        keys.RevokeKey(key.KeyId, "it got out");
        await using var second = Process(servers.Of(product), _prefix);
        Assert.Throws<CryptographicException>(() => Protector(second).Unprotect(cookie));

        // Cleanup removes the key and its revocation, but nothing that was written since.
        var repository = Assert.IsAssignableFrom<IDeletableXmlRepository>(first.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository);
        Assert.True(repository.DeleteElements(static elements =>
        {
            foreach (var (element, order) in elements.Select(static (element, order) => (element, order)))
            {
                element.DeletionOrder = order;
            }
        }));
        Assert.Empty(second.GetRequiredService<IKeyManager>().GetAllKeys());
    }

    [Fact]
    public async Task Deletion_stops_at_an_element_that_was_rewritten()
    {
        await using var process = Process(servers.Of(Product.Granary), _prefix);
        var repository = (IDeletableXmlRepository)process.GetRequiredService<IOptions<KeyManagementOptions>>().Value.XmlRepository!;
        Array.ForEach(["a", "b", "c"], name => repository.StoreElement(new System.Xml.Linq.XElement(name), name));
        Assert.False(repository.DeleteElements(elements =>
        {
            foreach (var (order, element) in elements.Index())
            {
                element.DeletionOrder = order;
            }

            repository.StoreElement(new System.Xml.Linq.XElement("rewritten"), "b");
        }));
        Assert.Equal(["rewritten", "c"], repository.GetAllElements().Select(static element => element.Name.LocalName));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task While_no_server_responds_a_process_continues_with_its_cached_keys()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var process = Process(server, _prefix);
        var cookie = Protector(process).Protect([1, 2, 3]);
        await server.Kill(Cancellation);
        Assert.Equal([1, 2, 3], Protector(process).Unprotect(cookie));
        Assert.Equal([4], Protector(process).Unprotect(Protector(process).Protect([4])));
    }

    [Fact]
    public async Task A_key_file_with_a_byte_order_mark_is_read()
    {
        var server = servers.Of(Product.Granary);
        await using var first = Process(server, $"{_prefix}shop/");
        var cookie = Protector(first).Protect([1, 2, 3]);
        var client = first.GetRequiredService<IGranaryClient>();
        var key = await client.EnumerateAsync(KeyRange.Prefix(_prefix), cancellationToken: Cancellation).SingleAsync(Cancellation);
        var file = $"\uFEFF<?xml version=\"1.0\" encoding=\"utf-8\"?>\r\n{key.Value}";
        await client.PutAsync(key.Key, file, cancellationToken: Cancellation);

        await using var second = Process(server, $"{_prefix}shop/");
        Assert.Equal([1, 2, 3], Protector(second).Unprotect(cookie));
    }

    [Theory]
    [InlineData("", "shop/")]
    [InlineData("", "shop")]
    [InlineData("shop", "shop-admin")]
    public async Task An_enclosing_ring_has_its_own_key_and_still_reads_what_an_older_nested_key_protects(string outer, string inner)
    {
        var server = servers.Of(Product.Granary);
        await using var nested = Process(server, _prefix + inner);
        var oldCookie = Protector(nested).Protect([1]);

        await using var enclosing = Process(server, _prefix + outer);
        var newCookie = Protector(enclosing).Protect([2]);
        Assert.Throws<CryptographicException>(() => Protector(nested).Unprotect(newCookie));

        // Neither a later key of the other application nor its own rotation changes what the ring reads.
        var laterKey = Keys(nested).CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
        Keys(enclosing).CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
        await using var restarted = Process(server, _prefix + outer);
        Assert.Equal([1], Protector(restarted).Unprotect(oldCookie));
        Assert.Equal([2], Protector(restarted).Unprotect(newCookie));
        Assert.DoesNotContain(Keys(restarted).GetAllKeys(), key => key.KeyId == laterKey.KeyId);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_revocation_in_a_nested_ring_applies_only_to_its_keys(bool revokesAll)
    {
        var server = servers.Of(Product.Granary);
        await using var nested = Process(server, $"{_prefix}shop/");
        await using var enclosing = Process(server, _prefix);
        var (oldCookie, newCookie) = (Protector(nested).Protect([1]), Protector(enclosing).Protect([2]));
        if (revokesAll)
        {
            Keys(nested).RevokeAllKeys(DateTimeOffset.UtcNow);
        }
        else
        {
            Keys(nested).RevokeKey(Keys(nested).GetAllKeys().Single().KeyId);
        }

        await using var restarted = Process(server, _prefix);
        Assert.Throws<CryptographicException>(() => Protector(restarted).Unprotect(oldCookie));
        Assert.Equal([2], Protector(restarted).Unprotect(newCookie));
    }

    [Fact]
    public async Task An_enclosing_ring_neither_deletes_nor_depends_on_the_elements_of_a_nested_one()
    {
        var server = servers.Of(Product.Granary);
        await using var nested = Process(server, $"{_prefix}shop/");
        var cookie = Protector(nested).Protect([1]);
        await nested.GetRequiredService<IGranaryClient>().PutAsync($"{_prefix}blog/note", "not XML", cancellationToken: Cancellation);

        await using var enclosing = Process(server, _prefix);
        Protector(enclosing).Protect([2]);
        Assert.True(((XmlKeyManager)Keys(enclosing)).DeleteKeys(static _ => true));

        await using var restarted = Process(server, $"{_prefix}shop/");
        Assert.Equal([1], Protector(restarted).Unprotect(cookie));
    }

    private static IKeyManager Keys(ServiceProvider process) => process.GetRequiredService<IKeyManager>();

    private ServiceProvider Process(Server server, string prefix)
    {
        var services = new ServiceCollection().AddLogging(logging => logging.AddProvider(_log));
        services.AddGranaryClient(options =>
        {
            options.Endpoints.Add(server.Address);
            options.CallTimeout = TimeSpan.FromSeconds(30);
        });
        services.AddDataProtection().SetApplicationName("test").PersistKeysToGranary(prefix);
        return services.BuildServiceProvider();
    }

    private static IDataProtector Protector(ServiceProvider process) => process.GetDataProtectionProvider().CreateProtector("cookies");
}
