using System.CommandLine;
using Google.Protobuf;
using Granary.Protos.Admin;
using Granary.Security.Tls;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Stores;

/// <summary>The options for a store's settings, and the arguments that several of its commands share.</summary>
internal sealed class StoreArguments
{
    public const string NoWaitName = "--no-wait";

    private readonly Option<long?> _replicas =
        NumberOptions.Count("--replicas", "1, 3 or 5. A new store gets 3, or one on every member while there are fewer.", 1, int.MaxValue);

    private readonly Option<long?> _port = NumberOptions.Count(
        "--port",
        "The store's port at every member; 0 for none. A new store gets an unused one, or none with --advertise-store-urls.",
        maximum: ushort.MaxValue);

    private readonly Option<string[]> _clients = new("--allow-client")
    {
        Description = "The common name of a client certificate that may connect, or '*' for all clients. Repeat it for the whole list.",
        HelpName = "NAME",
    };

    private readonly Option<string> _authorities = new("--trusted-ca-file")
    {
        Description = "The CAs of this store's client certificates, in PEM. They replace the server's CAs, and open no other store.",
        HelpName = "FILE",
    };

    private readonly Option<bool> _serverAuthorities = new("--use-server-ca")
    {
        Description = "Remove the store's own CAs, so that it trusts those of the server.",
    };

    private readonly Option<string> _urls = new("--advertise-client-urls")
    {
        Description = "Comma-separated URLs for the store's member list, such as a load balancer's; \"\" for those of the members.",
        HelpName = "URLS",
    };

    private readonly Option<long?> _quota = NumberOptions.Size(
        "--quota-backend-bytes",
        "Size of the data and its history at which the NOSPACE alarm is raised; negative for no quota, 0 for the server's.",
        minimum: long.MinValue);

    private readonly Option<long?> _rate = NumberOptions.Count(
        "--max-rate", "The requests per second that each replica serves; 0 for no limit. Further ones are delayed.", maximum: int.MaxValue);

    private readonly Option<long?> _byteRate = NumberOptions.Size(
        "--max-byte-rate", "The bytes per second of requests and responses at each replica, such as 5MB; 0 for no limit.", minimum: 0);

    private readonly Option<string> _mode = new("--auto-compaction-mode")
    {
        Description = "Whether a retention without a unit is hours or revisions. The default is the store's mode, or else the server's.",
        HelpName = "periodic|revision",
    };

    private readonly Option<string> _retention = new("--auto-compaction-retention")
    {
        Description = "History to keep: hours, a duration such as 30m, or a number of revisions; 0 for all. A new store gets the server's.",
        HelpName = "AMOUNT",
    };

    public static Argument<string> Name() => new("NAME") { Description = "The name of the store." };

    public static Option<bool> NoWait() => new(NoWaitName) { Description = "Return when the cluster has accepted the change." };

    public static Option<string> Member(string name, string description) =>
        new(name) { Description = $"{description}, by name or hexadecimal ID.", HelpName = "MEMBER", Required = true };

    /// <summary>Finds a member as the server does, and returns its name in listings.</summary>
    public static string NameOfMember(StoreListResponse listed, string given) =>
        listed.Members.FirstOrDefault(member => $"{member.Id:x}" == given)?.Name ?? given;

    public void AddTo(Command command)
    {
        Option[] options =
            [_port, _urls, _replicas, _clients, _authorities, _serverAuthorities, _quota, _rate, _byteRate, _mode, _retention];
        foreach (var option in options)
        {
            command.Options.Add(option);
        }
    }

    /// <summary>Returns only the settings that were given.</summary>
    public async Task<StoreSettings> Read(ParseResult parsed, string store, StoreSession session, CancellationToken cancellationToken)
    {
        var mode = parsed.GetValue(_mode);
        var amount = parsed.GetValue(_retention);
        if (mode is null && amount is not null && FlagValues.Number(amount) > 0)
        {
            mode = ModeOf(await session.Call(admin => admin.ListAsync(store, includeDeleted: false, cancellationToken)));
        }

        var settings = new StoreSettings { Retention = RetentionOf(mode, amount), Trust = TrustOf(parsed) };
        if (parsed.GetValue(_replicas) is { } replicas)
        {
            settings.Replicas = (int)replicas;
        }

        if (parsed.GetValue(_port) is { } port)
        {
            settings.Port = (int)port;
        }

        if (parsed.GetValue(_quota) is { } quota)
        {
            settings.QuotaBytes = quota;
        }

        if (parsed.GetValue(_rate) is { } rate)
        {
            settings.MaxRequestsPerSecond = rate;
        }

        if (parsed.GetValue(_byteRate) is { } byteRate)
        {
            settings.MaxBytesPerSecond = byteRate;
        }

        if (parsed.GetValue(_clients) is { Length: > 0 } names)
        {
            settings.Clients = new StoreClients { CommonNames = { names } };
        }

        if (parsed.GetValue(_urls) is { } urls)
        {
            const StringSplitOptions Lenient = StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries;
            settings.Advertise = new StoreAdvertisement { ClientUrls = { urls.Split(',', Lenient) } };
        }

        await session.RequireKnown(settings, store, cancellationToken);
        return settings;
    }

    private static string ModeOf(StoreListResponse listed) => listed.Stores.FirstOrDefault()?.Settings.Retention switch
    {
        { Revisions: > 0 } => "revision",
        { Milliseconds: > 0 } => "periodic",
        _ => listed.CompactsByRevision ? "revision" : "periodic",
    };

    private StoreTrust? TrustOf(ParseResult parsed)
    {
        if (parsed.GetValue(_authorities) is not { } file)
        {
            return parsed.GetValue(_serverAuthorities) ? new StoreTrust() : null;
        }

        if (file.Length == 0 || parsed.GetValue(_serverAuthorities))
        {
            throw UsageErrors.Exception($"pass either {_authorities.Name} with a file, or {_serverAuthorities.Name}");
        }

        var authorities = StoreAuthorities.Read(file, _authorities.Name.TrimStart('-'));
        return new StoreTrust { Certificates = { authorities.Select(static authority => ByteString.CopyFrom(authority.RawData)) } };
    }

    private StoreRetention? RetentionOf(string? mode, string? amount)
    {
        if (amount is null)
        {
            return mode is null ? null : throw UsageErrors.Exception($"{_mode.Name} needs {_retention.Name}");
        }

        var kind = mode?.ToLowerInvariant() switch
        {
            null or "periodic" => AutoCompactionMode.Periodic,
            "revision" => AutoCompactionMode.Revision,
            _ => throw UsageErrors.Exception($"{_mode.Name}: \"{mode}\" is neither periodic nor revision"),
        };
        try
        {
            var kept = Flags.AutoCompaction(kind, amount);
            return new() { Milliseconds = (long)Math.Ceiling(kept.RetentionPeriod.TotalMilliseconds), Revisions = kept.RetentionRevisions };
        }
        catch (FormatException exception)
        {
            throw UsageErrors.Exception($"{_retention.Name}: {exception.Message}");
        }
    }
}
