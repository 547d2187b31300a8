using Xunit.v3;

// Each running class uses a pair of servers; a small machine has capacity for two pairs.
[assembly: Parallelization(MaxThreads = 2)]
