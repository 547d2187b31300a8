[assembly: OwnProcesses]
