<linker>
  <!-- The container refuses every open generic service over a value type, since its code might be missing. Orleans asks for codecs so, and Roots.xml has their code. -->
  <assembly fullname="Microsoft.Extensions.DependencyInjection">
    <type fullname="Microsoft.Extensions.DependencyInjection.ServiceProvider">
      <method signature="System.Boolean get_VerifyAotCompatibility()" body="stub" value="false" />
    </type>
  </assembly>
</linker>
