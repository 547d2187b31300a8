using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Granary.Api;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>Output for operators and supervisors: granary status, shell completion, and systemd notifications.</summary>
public sealed class StatusCommandTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Status_reports_health_in_its_output_and_exit_code()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--engine=memory");
        var status = await Tool.Granary(Cancellation, "status", "--endpoint", server.Endpoint, "--json");
        Assert.True(status.ExitCode == 0, status.All);
        using var json = JsonDocument.Parse(status.Output);
        Assert.True(json.RootElement.GetProperty("healthy").GetBoolean());
        Assert.Equal(1, json.RootElement.GetProperty("revision").GetInt64());
        Assert.Contains(
            " healthy ", (await Tool.Granary(Cancellation, "status", "--endpoint", server.Endpoint)).Output, StringComparison.Ordinal);

        await new Maintenance.MaintenanceClient(server.Channel).AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = 1, Alarm = AlarmType.Nospace },
            cancellationToken: Cancellation);
        status = await Tool.Granary(Cancellation, "status", "--endpoint", server.Endpoint);
        Assert.Equal(1, status.ExitCode);
        Assert.Contains("NOSPACE", status.Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Status_shows_what_takes_the_disk()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);

        var status = await Tool.Granary(Cancellation, "status", "--endpoint", server.Endpoint, "--json");
        var table = await Tool.Granary(Cancellation, "status", "--endpoint", server.Endpoint);

        using var json = JsonDocument.Parse(status.Output);
        var disk = json.RootElement.GetProperty("disk");
        long BytesOf(string part) => disk.GetProperty($"{part}Bytes").GetInt64();
        Assert.Equal(BytesOf("total"), BytesOf("store") + BytesOf("log") + BytesOf("retainedLog") + BytesOf("other") + BytesOf("free"));
        Assert.InRange(BytesOf("reserve"), 72 << 20, BytesOf("free"));
        Assert.Contains("log and garbage: ", table.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_of_a_server_that_is_not_there_is_one_line_and_exit_code_1()
    {
        var status = await Tool.Granary(Cancellation, "status", "--endpoint", "127.0.0.1:1");
        Assert.Equal((1, ""), (status.ExitCode, status.Output));
        Assert.Contains("does not respond", Assert.Single(status.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries)), StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Status_reports_every_endpoint_of_etcdctl_with_its_version_although_one_is_down()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var down = $"127.0.0.1:{LoopbackPorts.Take()}";
        (string, string)[] environment = [("ETCDCTL_ENDPOINTS", $"{down}, {server.Address}")];
        var status = await Tool.End(Tool.StartGranary(environment, ["status", "--json"]), Cancellation);
        Assert.Equal(1, status.ExitCode);
        Assert.Contains($"{down} does not respond", status.Error, StringComparison.Ordinal);
        var lines = status.Output.Trim().Split('\n').Select(static line => JsonElement.Parse(line)).ToList();
        Assert.Equal([false, true], lines.Select(static line => line.GetProperty("healthy").GetBoolean()));
        Assert.Equal(ProductVersion.Granary, lines[1].GetProperty("granaryVersion").GetString());
        var member = lines[1].GetProperty("memberId").GetString();
        Assert.Equal(member, lines[1].GetProperty("leaderId").GetString());

        // The flag wins, and then etcdctl's user is not sent: this server would reject a login.
        status = await Tool.End(
            Tool.StartGranary([.. environment, ("ETCDCTL_USER", "ann:secret")], ["status", "--endpoints", server.Address]), Cancellation);
        Assert.True(status.ExitCode == 0, status.All);
        Assert.Matches($"Granary version.* {ProductVersion.Granary}", status.Output);
        Assert.Matches($@"leader.* default \({member}\), this member", status.Output);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.ConsoleBundle)]
    public async Task The_log_names_the_chosen_port_and_the_console_to_which_a_browser_is_redirected()
    {
        using var process = Tool.StartGranary(["--engine=memory", "--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://127.0.0.1:0"]);
        try
        {
            var log = "";
            while (!log.Contains("ready to serve", StringComparison.Ordinal))
            {
                log += (await process.StandardError.ReadLineAsync(Cancellation).AsTask().WaitAsync(
                    Generous, Cancellation) ?? throw new InvalidOperationException(log)) + "\n";
            }

            var address = log.Split("serving client requests on ")[1].Split('\n')[0];
            Assert.Contains($"serving the console on {address}/console/\n", log, StringComparison.Ordinal);
            using var http = new HttpClient();
            Assert.Equal(HttpStatusCode.NotFound, (await http.GetAsync(address, Cancellation)).StatusCode);
            http.DefaultRequestHeaders.Accept.ParseAdd("text/html,*/*;q=0.8");
            using var page = await http.GetAsync(address, Cancellation);
            Assert.Equal((HttpStatusCode.OK, $"{address}/console/"), (page.StatusCode, page.RequestMessage!.RequestUri!.AbsoluteUri));
        }
        finally
        {
            process.Kill();
        }
    }

    [Theory]
    [InlineData("bash")]
    [InlineData("zsh")]
    [InlineData("fish")]
    public async Task Completion_scripts_are_printed(string shell)
    {
        Assert.Contains("[suggest:", (await Tool.Granary(Cancellation, "completion", shell)).Output, StringComparison.Ordinal);
        Assert.Contains("snapshot", (await Tool.Granary(Cancellation, "[suggest:9]", "granary s")).Output.Split('\n'));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    public async Task Systemd_is_notified_of_readiness_and_shutdown()
    {
        var home = Directory.CreateTempSubdirectory("granary-systemd-");
        var path = Path.Combine(home.FullName, "notify");
        using var notify = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        notify.Bind(new UnixDomainSocketEndPoint(path));
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";

        // A service recognizes systemd by its parent process's name.
        var systemd = Path.Combine(home.FullName, "systemd");
        File.CreateSymbolicLink(systemd, "/bin/sh");
        using var process = Tool.Start(
            systemd,
            [
                "-c", "\"$@\" & echo $!; wait $!", "systemd", GranaryProgram.UnderTest,
                "--engine=memory", $"--listen-client-urls={address}", $"--advertise-client-urls={address}", "--log-format=json",
            ],
            ("NOTIFY_SOCKET", path));
        try
        {
            Assert.Contains("READY=1", await Told(), StringComparison.Ordinal);
            using var http = new HttpClient();
            Assert.Equal(HttpStatusCode.OK, (await http.GetAsync(address + "/health", Cancellation)).StatusCode);
            using var service = Process.GetProcessById(
                int.Parse((await process.StandardOutput.ReadLineAsync(Cancellation))!, CultureInfo.InvariantCulture));
            Signals.Send(service, Signals.Terminate);
            Assert.Contains("STOPPING=1", await Told(), StringComparison.Ordinal);
            await process.WaitForExitAsync(Cancellation).WaitAsync(Generous, Cancellation);
            Assert.Equal(0, process.ExitCode);
            Assert.All(
                (await process.StandardError.ReadToEndAsync(Cancellation)).Split('\n', StringSplitOptions.RemoveEmptyEntries),
                static line => JsonDocument.Parse(line).Dispose());
        }
        finally
        {
            if (!process.HasExited)
            {
                process.Kill(entireProcessTree: true);
            }

            home.Delete(recursive: true);
        }

        async Task<string> Told()
        {
            var message = new byte[4096];
            return Encoding.UTF8.GetString(
                message, 0, await notify.ReceiveAsync(message, Cancellation).AsTask().WaitAsync(Generous, Cancellation));
        }
    }
}
