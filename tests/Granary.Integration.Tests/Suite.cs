[assembly: Trait(Tier.Name, Tier.Full)]
