namespace Granary.Backup;

/// <summary>A backup cannot do what was asked. The message names the cause and the remedy.</summary>
public class BackupException(string message) : Exception(message);
