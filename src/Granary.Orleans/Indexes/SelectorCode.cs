using System.Buffers.Binary;
using System.Globalization;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.RegularExpressions;

namespace Granary.Orleans.Indexes;

/// <summary>Reads the IL of a selector, and of the application's methods that it calls.</summary>
/// <remarks>
/// The description leaves out what does not change the meaning: the names of parameters and of static methods, and the numbers that the
/// compiler gives to lambdas. It cannot show overrides, lists of constants, or data that the code reads, so it is only a hint for
/// the choice of a folder. It is a stored format: another description of the same code would build each index again.
/// </remarks>
internal sealed class SelectorCode
{
    // A selector may call into a large library.
    private const int MaxMethods = 500;
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly Dictionary<short, OpCode> Codes =
        typeof(OpCodes).GetFields().Select(static field => (OpCode)field.GetValue(null)!).ToDictionary(static code => code.Value);

    private static readonly string[] Unrepeatable =
    [
        "DateTime.get_Now", "DateTime.get_UtcNow", "DateTime.get_Today", "DateTime.ToLocalTime", "DateTimeOffset.get_Now",
        "DateTimeOffset.get_UtcNow", "DateTimeOffset.ToLocalTime", "DateTimeOffset.get_LocalDateTime", "TimeZoneInfo.get_Local",
        "TimeProvider.GetUtcNow", "TimeProvider.GetLocalNow", "Guid.NewGuid", "String.GetHashCode", "Object.GetHashCode",
    ];

    private readonly List<MethodBase> _methods = [];
    private readonly List<object> _closures = [];
    private readonly List<FieldInfo> _generatedFields = [];
    private readonly StringBuilder _text = new();

    public SelectorCode(Delegate selector)
    {
        NameOf(selector);
        for (var i = 0; i < Math.Min(_methods.Count, MaxMethods); i++)
        {
            _text.Append('\n');
            foreach (var (code, operand) in InstructionsOf(_methods[i]))
            {
                _text.Append(CultureInfo.InvariantCulture, $"{code.Name} {Describe(operand)};");
            }
        }

        ResultTypes = [.. ResultTypesOf(selector.Method)];
    }

    /// <summary>A text that differs if the code does. It is blank for code that was generated at run time.</summary>
    public string Description => _text.ToString();

    /// <summary>The types of the expressions that the selector returns, as far as its code shows them.</summary>
    public Type[] ResultTypes { get; }

    /// <summary>A member that it calls whose result depends on the time, the time zone or the process; null if there is none.</summary>
    public string? UnrepeatableCall { get; private set; }

    private static bool IsGenerated(MemberInfo? member) =>
        member is not null && (member.Name[0] == '<' || IsGenerated(member.DeclaringType));

    private static IEnumerable<Type> ResultTypesOf(MethodInfo method)
    {
        var instructions = InstructionsOf(method).ToList();
        var returned = instructions.Zip(instructions.Skip(1)).Where((pair, i) => pair.Second.Code == OpCodes.Ret || StoresResult(i + 1));
        return returned.Select(static pair => pair.First.Operand switch
        {
            Type type when pair.First.Code == OpCodes.Box => type,

            // An initializer ends with a call of Add or of a setter, and returns what lies below on the stack.
            MethodInfo called when called.ReturnType == typeof(void) => null,
            MethodInfo called when pair.First.Code.FlowControl == FlowControl.Call => called.ReturnType,
            ConstructorInfo created when pair.First.Code == OpCodes.Newobj => created.DeclaringType,
            FieldInfo field when pair.First.Code == OpCodes.Ldfld => field.FieldType,
            _ => null,
        }).Append(method.ReturnType).OfType<Type>();

        // Without optimization, a return statement stores its value, and jumps to a final load.
        bool StoresResult(int at) => instructions is [.., var load, _] && load.Operand is null
            && load.Code.Name!.StartsWith("ldloc", StringComparison.Ordinal) && instructions[at].Code.Name == $"st{load.Code.Name[2..]}";
    }

    private static IEnumerable<(OpCode Code, object? Operand)> InstructionsOf(MethodBase method)
    {
        var bytes = method is DynamicMethod ? [] : method.GetMethodBody()?.GetILAsByteArray() ?? [];
        var ofType = method.DeclaringType?.GetGenericArguments();
        var ofMethod = method.IsGenericMethod ? method.GetGenericArguments() : null;
        for (var at = 0; at < bytes.Length;)
        {
            var code = Codes[bytes[at] == 0xFE ? (short)(0xFE00 | bytes[at + 1]) : bytes[at]];
            var start = at + code.Size;
            at = start + code.OperandType switch
            {
                OperandType.InlineNone => 0,
                OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
                OperandType.InlineVar => 2,
                OperandType.InlineI8 or OperandType.InlineR => 8,
                OperandType.InlineSwitch => 4 * (1 + NumberAt(start)),
                _ => 4,
            };
            yield return (code, code.OperandType switch
            {
                OperandType.InlineNone or OperandType.InlineSig => null,
                OperandType.InlineString => method.Module.ResolveString(NumberAt(start)),
                OperandType.InlineField or OperandType.InlineMethod or OperandType.InlineTok or OperandType.InlineType =>
                    method.Module.ResolveMember(NumberAt(start), ofType, ofMethod),
                _ => Convert.ToHexString(bytes, start, at - start),
            });
        }

        int NumberAt(int offset) => BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(offset));
    }

    private static int NumberOf<T>(List<T> seen, T item)
    {
        if (!seen.Contains(item))
        {
            seen.Add(item);
        }

        return seen.IndexOf(item);
    }

    private string Describe(object? operand) => operand switch
    {
        MethodBase method => NameOf(method),
        FieldInfo field => NameOf(field),
        Type type when IsGenerated(type) => "generated",
        _ => Convert.ToString(operand, CultureInfo.InvariantCulture) ?? "",
    };

    private string NameOf(Delegate called)
    {
        if (called.Target is { } closure && IsGenerated(closure.GetType()))
        {
            _closures.Add(closure);
        }

        return NameOf(called.Method);
    }

    private string NameOf(MethodBase method)
    {
        if (method is not DynamicMethod && ApplicationBuild.IsPlatform(method.Module.Assembly.GetName()))
        {
            var name = $"{method.DeclaringType?.Name}.{method.Name}";
            UnrepeatableCall ??= Unrepeatable.Contains(name) ? name.Replace("get_", "", StringComparison.Ordinal) : null;

            // A delegate's constructor is the same for every signature, which may have generated types.
            return method.IsConstructor && method.DeclaringType!.IsAssignableTo(typeof(Delegate))
                ? "delegate"
                : $"{method.DeclaringType} {method}";
        }

        if (method.GetCustomAttribute<StateMachineAttribute>()?.StateMachineType.GetMethod("MoveNext", Instance) is { } iterator)
        {
            NumberOf(_methods, iterator);
        }

        return $"#{NumberOf(_methods, method)} {(method.IsAbstract ? $"{method.DeclaringType} {method}" : "")}";
    }

    // A captured variable counts with its value, if that is simple. So does a regular expression, whose code is in overrides.
    private string NameOf(FieldInfo field)
    {
        if (field.IsStatic && field.FieldType.IsAssignableTo(typeof(Regex)) && field.GetValue(null) is Regex regex)
        {
            return $"{regex.Options} {regex}";
        }

        if (!IsGenerated(field.DeclaringType))
        {
            return $"{field.DeclaringType}.{field.Name}";
        }

        var isNew = !_generatedFields.Contains(field);
        var closure = isNew && !field.IsStatic ? _closures.Find(field.DeclaringType!.IsInstanceOfType) : null;
        var number = NumberOf(_generatedFields, field);
        return $"${number} " + (closure is null ? null : field.GetValue(closure)) switch
        {
            Delegate called => NameOf(called),
            IConvertible value => value.ToString(CultureInfo.InvariantCulture),
            _ => "",
        };
    }
}
