using System.CommandLine;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>The options that the restores of a snapshot and of a backup share.</summary>
internal sealed class RestoreArguments
{
    private readonly Option<bool> _authDisabled = new("--auth-disabled")
    {
        Description = "Disable authentication in the restored data. Users and roles are kept, but every client has full access until it is enabled again.",
    };

    private readonly Option<long?> _bump = NumberOptions.Count(
        "--bump-revision",
        "Increase the revision by this amount. Choose more than the number of writes since the restored point, "
            + "so that clients never see a revision twice. Requires --mark-compacted.");

    private readonly Option<bool> _mark = new("--mark-compacted") { Description = "Compact to the bumped revision: watches from older revisions are canceled, so their clients reload." };
    private readonly RestoredMember _member = new();

    public static Option<string> DataDirectoryOption(bool isRequired) =>
        new("--data-dir") { Description = "The data directory to create. It must be new or empty.", HelpName = "DIR", Required = isRequired };

    public void AddTo(Command command)
    {
        AddDataOptionsTo(command);
        _member.AddTo(command);
    }

    /// <summary>Adds only the options that change the restored data.</summary>
    public void AddDataOptionsTo(Command command)
    {
        command.Options.Add(_authDisabled);
        AddBumpTo(command);
    }

    /// <summary>Adds the two options of a bump. A description replaces that of a restore.</summary>
    public void AddBumpTo(Command command, string? description = null)
    {
        _bump.Description = description ?? _bump.Description;
        command.Options.Add(_bump);
        command.Options.Add(_mark);
    }

    /// <summary>Returns the values, the arguments to add to the serve command, and the settings of a member of a new cluster.</summary>
    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public (bool AuthDisabled, ulong BumpRevision, string ServeArguments, ServerOptions? Founder) Read(ParseResult parsed)
    {
        var (authDisabled, bump) = ReadDataOptions(parsed);
        var (serving, founder) = _member.Check(parsed);
        return (authDisabled, bump, serving, founder);
    }

    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public (bool AuthDisabled, ulong BumpRevision) ReadDataOptions(ParseResult parsed) =>
        (parsed.GetValue(_authDisabled), ReadBump(parsed));

    /// <exception cref="SettingsException">The flags contradict each other.</exception>
    public ulong ReadBump(ParseResult parsed)
    {
        if (parsed.GetValue(_bump) > 0 != parsed.GetValue(_mark))
        {
            throw new SettingsException(parsed.GetValue(_mark) ? "--bump-revision is required with --mark-compacted" : "--mark-compacted is required with --bump-revision");
        }

        return (ulong)(parsed.GetValue(_bump) ?? 0);
    }
}
