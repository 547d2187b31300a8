namespace Granary.Api.Membership;

/// <summary>The ports that the system chose for listen URLs with port 0.</summary>
internal interface IBoundPorts
{
    /// <summary>Returns the bound form of a listen URL with port 0, and any other URL unchanged.</summary>
    string WithBoundPort(string url);
}
