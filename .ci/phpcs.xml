<?xml version="1.0"?>
<ruleset name="nemcon">
  <rule ref="PSR12">
    <!-- The released recipe is one file, and so is the tests' application. php/check is stricter. -->
    <exclude name="PSR1.Classes.ClassDeclaration.MultipleClasses"/>
    <exclude name="PSR1.Files.SideEffects"/>
  </rule>
</ruleset>
