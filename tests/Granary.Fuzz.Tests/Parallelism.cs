using Xunit.v3;

// One target at a time: servers are measured while they are flooded.
[assembly: Parallelization(MaxThreads = 1)]
