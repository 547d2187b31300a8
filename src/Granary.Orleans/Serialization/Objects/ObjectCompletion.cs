using System.Reflection;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Gives a value to the fields that an object's text lacks. The others end with their stored values.</summary>
/// <remarks>
/// A field is missing if it is new or excluded, or if the text has properties. Its value may come from a constructor with parameters or
/// from a setter, so these run here, and only here. They run on private copies of shared initial values, before the stored ones are put
/// back. What they change in a stored argument is undone.
/// </remarks>
/// <param name="description">The object's type.</param>
/// <param name="reader">The read.</param>
/// <param name="instance">The object, which has the fields that are read.</param>
/// <param name="found">What the read has noted of each member.</param>
internal sealed class ObjectCompletion(ObjectDescription description, StateReader reader, object instance, int[] found)
{
    private readonly StoredMember[] _members = description.Members;
    private readonly Dictionary<StoredMember, object?> _values = [];
    private readonly Snapshot _stored = new(reader, instance, hasAllFields: !reader.HasProperties);

    // The properties whose values have objects that are stored elsewhere too.
    private readonly HashSet<StoredMember> _referring = [];
    private Exception? _failure;

    public void Run()
    {
        var lacksField = NoteFields();
        var isIncomplete = lacksField || description.HasExcludedFields;
        List<ShownProperty> shown = [.. _members.OfType<ShownProperty>().Where(IsInText)];
        var hasOldSetters = reader.HasProperties && Array.Exists(description.Fields, HasSetter);
        var runsSetters = hasOldSetters || shown.Exists(static one => one.IsSettable);
        var needsComparers = reader.HasProperties && Array.Exists(description.Fields, HasComparer);
        if ((isIncomplete && (description.Creator is not null || runsSetters)) || (needsComparers && description.Creator is not null))
        {
            Construct();
            var copies = new InitialCopies(description, reader, instance, _stored);
            if (isIncomplete && runsSetters)
            {
                Array.ForEach(description.Fields, field => copies.Replace(field, IsInText(field)));
            }

            RunSetters(isIncomplete);
            copies.RemoveUnchanged();
            _stored.Restore();
        }

        RestoreFields();
        shown.FindAll(_values.ContainsKey).ForEach(property => property.OnRead(_values[property]));
        var matching = new PropertyMatching(reader, instance, OffsetOf, isMissing: field => !IsInText(field));
        if (lacksField || (isIncomplete && reader.HasProperties))
        {
            matching.Run(description, shown);
        }

        // The failure of a setter matters only if the object lacks the value.
        if (_failure is not null && shown.Exists(one => _values.ContainsKey(one) && !matching.Shows(one, _values[one])))
        {
            throw _failure;
        }

        foreach (var property in shown.Where(one => !isIncomplete || !one.IsSettable))
        {
            reader.Skipped?.Add(new SkippedMember(OffsetOf(property), IsComputed: true));
        }
    }

    private static bool HasSetter(StoredField field) => field.Getter?.CanWrite == true;

    private static bool HasComparer(StoredField field) => field.Codec is CollectionCodec { ComparerType: not null };

    private int OffsetOf(StoredMember member) => found[Array.IndexOf(_members, member)];

    private bool IsInText(StoredMember member) => OffsetOf(member) != ObjectCodec.Absent;

    // Returns whether one is missing.
    private bool NoteFields()
    {
        var isMissing = false;
        foreach (var field in description.Fields)
        {
            var index = Array.IndexOf(_members, field);
            if (found[index] == ObjectCodec.Absent && !reader.HasProperties)
            {
                found[index] = field.OmitsDefault ? ObjectCodec.IsRead : OffsetOfNamesake(field);
                if (field.OmitsDefault)
                {
                    field.Set(instance, null);
                }
            }

            if (found[index] == ObjectCodec.Absent && field.Visible?.WhenAbsent is { } substitute)
            {
                reader.Field = field;
                field.Set(instance, substitute());
                found[index] = ObjectCodec.IsRead;
            }

            if (found[index] == ObjectCodec.IsRead)
            {
                _values[field] = field.Get(instance);
            }

            isMissing |= found[index] == ObjectCodec.Absent;
        }

        return isMissing;
    }

    // A field has had the name of its property while the getter returned it.
    private int OffsetOfNamesake(StoredField field)
    {
        var namesake = _members.OfType<ShownProperty>().FirstOrDefault(one => !one.IsSettable && one.Candidates.Contains(field)
            && TypeFields.Stem(one.Visible!.Member.Name) == TypeFields.Stem(TypeFields.SourceName(field.Info!)));
        return namesake is null ? ObjectCodec.Absent : OffsetOf(namesake);
    }

    private object? ValueOf(StoredMember member)
    {
        if (!_values.TryGetValue(member, out var value))
        {
            reader.Field = member as StoredField ?? reader.Field;
            var references = reader.References;
            _values[member] = value = reader.ReadAt(OffsetOf(member), member.Codec, (member as StoredField)?.InitialIn(instance));
            if (references != reader.References)
            {
                _referring.Add(member);
            }
        }

        return value;
    }

    // Returns a value for the application's code. That may change a property's value which is only a copy.
    private object? Lend(StoredMember member)
    {
        var value = ValueOf(member);
        if (member is StoredField || _referring.Contains(member))
        {
            _stored.Add(value);
        }

        return value;
    }

    private void Construct()
    {
        var parameters = description.Creator?.GetParameters() ?? [];
        object?[] arguments = [.. parameters.Select(ArgumentFor)];
        foreach (var field in description.Fields.Where(one => one.Codec is not ScalarCodec && IsInText(one)))
        {
            field.Set(instance, null);
        }

        try
        {
            if (description.Creator is { } creator)
            {
                creator.Invoke(instance, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null);
            }
            else
            {
                description.Initialize(instance);
            }
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // A constructor may reject what the object has become since.
            _failure = failure;
        }

        description.Callbacks.OnDeserializing?.Invoke(instance);
    }

    private object? ArgumentFor(ParameterInfo parameter)
    {
        var name = description.CreatorParameters[parameter.Position];
        var member = Array.Find(_members, one => one.Name == name && IsInText(one))
            ?? Array.Find(_members, one => TypeFields.Stem(one.Name) == TypeFields.Stem(name) && IsInText(one));
        if (member is null)
        {
            // Orleans leaves out a member that has the default value of its type.
            return parameter.HasDefaultValue && !reader.HasProperties ? parameter.DefaultValue : null;
        }

        var value = Lend(member);
        if (value is null || parameter.ParameterType.IsInstanceOfType(value))
        {
            return value;
        }

        var codec = description.Codecs.Of(parameter.ParameterType);
        if (codec is CollectionCodec collection && member.Codec is CollectionCodec held && held.ItemType == collection.ItemType)
        {
            return collection.Copy(value);
        }

        return OffsetOf(member) > 0 ? reader.ReadAt(OffsetOf(member), codec) : ConvertedCodec.Convert(value, parameter.ParameterType);
    }

    private void RunSetters(bool isIncomplete)
    {
        foreach (var member in _members.Where(IsInText))
        {
            var isArgument = description.CreatorParameters.Contains(member.Name, StringComparer.OrdinalIgnoreCase);
            if (member is ShownProperty { IsSettable: true } property && isIncomplete && !isArgument)
            {
                var value = Lend(property);
                TrySet(() => property.Set(instance, value));
            }
            else if (member is StoredField field && HasSetter(field) && reader.HasProperties && isIncomplete && !isArgument)
            {
                // Json.NET does not set the default value that a member already has.
                var value = Lend(field);
                if (!field.IsDefault(value) || !field.IsDefault(field.Get(instance)))
                {
                    TrySet(() => field.Getter!.SetValue(instance, value, BindingFlags.DoNotWrapExceptions, null, null, null));
                }
            }
            else if (member is StoredField { Codec: ScalarCodec } scalar)
            {
                // A later setter may check its value against this one.
                scalar.Set(instance, ValueOf(scalar));
            }
        }
    }

    private void TrySet(Action set)
    {
        try
        {
            set();
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            _failure ??= failure;
        }
    }

    private void RestoreFields()
    {
        foreach (var field in description.Fields.Where(IsInText))
        {
            var wasArgument = OffsetOf(field) > 0 && _values.ContainsKey(field) && reader.HasProperties;
            if (wasArgument && _failure is null && HasOwnComparer(field.Get(instance)))
            {
                // The constructor has copied the items, and the text does not name the comparer that it has added.
                continue;
            }

            field.Set(instance, ValueOf(field));
        }
    }

    private bool HasOwnComparer(object? value) =>
        value is not null && (description.Codecs.OfValue(value.GetType()) as CollectionCodec)?.ComparerOf(value) is not null;
}
