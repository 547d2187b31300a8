[assembly: Trait(Tier.Name, Tier.Native)]
