namespace Granary.Hosting.Configuration;

/// <summary>The format of log lines.</summary>
internal enum LogFormat
{
    Text,
    Json,
}
