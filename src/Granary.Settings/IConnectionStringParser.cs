using System.Collections;

namespace Granary.Settings;

/// <summary>Parses PostgreSQL's connection strings, which needs the engine's driver.</summary>
internal interface IConnectionStringParser
{
    /// <summary>Whether the environment alone names a database.</summary>
    bool IsIn(IDictionary environment);

    /// <summary>Returns the driver's form of a connection string, completed from the environment.</summary>
    /// <exception cref="FormatException">The string or a variable is invalid.</exception>
    string Normalize(string text, IDictionary environment);
}
