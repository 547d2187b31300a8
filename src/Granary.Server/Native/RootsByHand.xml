<!-- Types that the Orleans dashboard accesses by reflection and that are not in Roots.xml. -->
<Directives>
  <Application>
    <!-- The dashboard's routes bind query parameters with this type's conversions. -->
    <Assembly Name="Microsoft.Extensions.Primitives">
      <Type Name="Microsoft.Extensions.Primitives.StringValues" Dynamic="Required All" />
    </Assembly>
    <!-- A route's result is awaited only if its type has these methods. -->
    <Assembly Name="System.Private.CoreLib">
      <Type Name="System.Threading.Tasks.Task`1[[Microsoft.AspNetCore.Http.IResult,Microsoft.AspNetCore.Http.Abstractions]]">
        <Method Name="GetAwaiter" Dynamic="Required All" />
      </Type>
      <Type Name="System.Runtime.CompilerServices.TaskAwaiter`1[[Microsoft.AspNetCore.Http.IResult,Microsoft.AspNetCore.Http.Abstractions]]" Dynamic="Required All" />
    </Assembly>
    <!-- The dashboard's counters contain a queue of numbers. System.Text.Json looks up its constructor even to serialize it. -->
    <Assembly Name="System.Collections.Immutable">
      <Type Name="System.Collections.Immutable.ImmutableQueue">
        <Method Name="CreateRange" Dynamic="Required All">
          <GenericArgument Name="System.Int32,System.Private.CoreLib" />
        </Method>
      </Type>
    </Assembly>
    <!-- The dashboard reads the silo's lifecycle from private fields, and finds a grain's state through a method of the grain factory. -->
    <Assembly Name="Orleans.Core">
      <Type Name="Orleans.GrainFactory" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleSubject" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleSubject+OrderedObserver" Dynamic="Required All" />
    </Assembly>
    <Assembly Name="Orleans.Core.Abstractions">
      <Type Name="Orleans.LifecycleExtensions+Observer" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleExtensions+StartupObserver" Dynamic="Required All" />
    </Assembly>
    <Assembly Name="Orleans.Runtime">
      <Type Name="Orleans.Runtime.SiloLifecycleSubject" Dynamic="Required All" />
      <Type Name="Orleans.Runtime.SiloLifecycleSubject+MonitoredObserver" Dynamic="Required All" />
    </Assembly>
  </Application>
</Directives>
