using CsCheck;
using Granary.Model;

namespace Granary.Mvcc.Tests;

public sealed class RangeEvaluationTests
{
    [Fact]
    public void Random_ranges_match_the_model_in_steps_of_any_length() =>
        Gen.Select(RandomRequests.Write.Array[0, 20], RandomRequests.Range.Array[1, 10], Gen.Long[-1, 8], Gen.Int[1, 4], Gen.Int[0, 20])
        .Seeded().Sample((writes, ranges, compaction, step, stepsBefore) =>
        {
            var model = new ModelStore();
            foreach (var write in writes)
            {
                Outcome.Of(() => model.Write(write));
            }

            if (compaction > model.CompactedRevision && compaction <= model.Revision)
            {
                model.Compact(compaction);
            }

            foreach (var range in ranges)
            {
                Assert.Equal(
                    Outcome.Of(() => model.Range(range)), Outcome.Of(() => WrittenRange.Run(range, new ModelView(model), step, stepsBefore)));
            }
        }, iter: 3000);

    [Fact]
    public void Omitting_the_count_changes_nothing_else() =>
        Gen.Select(RandomRequests.Write.Array[0, 20], RandomRequests.Range, Gen.Int[1, 4], Gen.Int[0, 20])
        .Seeded().Sample((writes, range, step, stepsBefore) =>
        {
            var model = new ModelStore();
            foreach (var write in writes)
            {
                Outcome.Of(() => model.Write(write));
            }

            var omitting = range.Clone();
            omitting.OmitCount = true;

            Assert.Equal(Outcome.Of(() => model.Range(range)), Outcome.Of(() =>
            {
                var response = WrittenRange.Run(omitting, new ModelView(model), step, stepsBefore);
                response.Count = range.CountOnly ? response.Count : Math.Max(response.Count, model.Range(range).Count);
                return response;
            }));
        }, iter: 3000);
}
