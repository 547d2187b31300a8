[assembly: TestFramework(typeof(Granary.TestSupport.NeedsFramework))]
