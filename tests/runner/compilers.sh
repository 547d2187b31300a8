# Settings of the .NET runtime for the compilers and for dotnet format.
# shellcheck shell=bash

# They exit before most recompilation pays off.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=0x1000 DOTNET_TC_CallCountingDelayMs=0 DOTNET_EnableWriteXorExecute=0

# They keep large heaps alive, so collections should be rare: generation 0 has a fixed 256 MiB (hexadecimal).
export DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0 DOTNET_GCgen0size=10000000

# The server collector would take that much for each CPU.
export DOTNET_GCHeapCount=4 DOTNET_GCNoAffinitize=1
