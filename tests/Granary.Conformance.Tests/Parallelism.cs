using Xunit.v3;

// Each running class uses a pair of servers; a small machine has room for two pairs.
[assembly: Parallelization(MaxThreads = 2)]
