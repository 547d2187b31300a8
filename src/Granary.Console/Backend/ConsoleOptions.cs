namespace Granary.WebConsole;

/// <summary>The console's settings.</summary>
/// <param name="IsReadOnly">Whether the console hides its editing controls. This does not restrict the API.</param>
/// <param name="HasGateway">Whether the JSON gateway is enabled. Without it, the console only explains that it needs one.</param>
/// <param name="HasGrainDashboard">Whether the Orleans dashboard is served with the console.</param>
/// <param name="Name">The member's name, which the header shows.</param>
internal sealed record ConsoleOptions(bool IsReadOnly, bool HasGateway, bool HasGrainDashboard, string Name);
