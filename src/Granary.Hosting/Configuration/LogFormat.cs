namespace Granary.Hosting.Configuration;

/// <summary>How log lines look.</summary>
internal enum LogFormat
{
    Text,
    Json,
}
