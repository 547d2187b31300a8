using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Amazon.S3.Model;

namespace Granary.Backup.Targets;

/// <summary>Uploads one object: in one request if it fits into the buffer, and otherwise as a multipart upload with one part in memory at a time.</summary>
internal sealed class S3Upload(S3Connection s3, string key, byte[] buffer, CancellationToken cancellationToken) : IDisposable
{
    // S3 accepts at most 10,000 parts, each but the last of at least 5 MiB.
    private const int MinPartBytes = 5 << 20;
    private const int MaxParts = 9000;

    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(2);

    private readonly List<PartETag> _parts = [];
    private readonly PartBuffer _buffer = new(buffer);
    private string? _uploadId;

    public static int PartBytes(long expectedBytes) => (int)Math.Max(MinPartBytes, expectedBytes / MaxParts);

    public void Write(ReadOnlyMemory<byte> chunk) => _buffer.Write(chunk, UploadPart);

    public void Complete()
    {
        if (_uploadId is null)
        {
            var put = new PutObjectRequest
            {
                BucketName = s3.Bucket,
                Key = key,
                InputStream = Buffered(),
                MD5Digest = ContentMd5(),
                UseChunkEncoding = false,
                ContentType = "application/octet-stream",
            };
            s3.Call(client => client.PutObjectAsync(put, cancellationToken), cancellationToken);
            return;
        }

        UploadPart();
        var complete = new CompleteMultipartUploadRequest { BucketName = s3.Bucket, Key = key, UploadId = _uploadId, PartETags = _parts };
        s3.Call(
            client => client.CompleteMultipartUploadAsync(complete, cancellationToken),
            AwsHttpClients.CompletionTimeout,
            cancellationToken);
        _uploadId = null;
    }

    /// <summary>Aborts an unfinished upload, whose parts would otherwise occupy space.</summary>
    public void Dispose()
    {
        if (_uploadId is null)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(AbortTimeout);
        try
        {
            s3.Call(client => client.AbortMultipartUploadAsync(s3.Bucket, key, _uploadId, timeout.Token), timeout.Token);
        }
        catch (Exception exception) when (exception is IOException or OperationCanceledException)
        {
            // Retention removes it later.
        }
    }

    private void UploadPart()
    {
        _uploadId ??= s3.Call(client => client.InitiateMultipartUploadAsync(s3.Bucket, key, cancellationToken), cancellationToken).UploadId;
        var number = _parts.Count + 1;
        var part = new UploadPartRequest
        {
            BucketName = s3.Bucket,
            Key = key,
            UploadId = _uploadId,
            PartNumber = number,
            InputStream = Buffered(),
            MD5Digest = ContentMd5(),
            UseChunkEncoding = false,
        };
        _parts.Add(new PartETag(number, s3.Call(client => client.UploadPartAsync(part, cancellationToken), cancellationToken).ETag));
    }

    [SuppressMessage("Security", "CA5351", Justification = "Object Lock requires a checksum, and this is the one that all servers accept.")]
    private string ContentMd5() => Convert.ToBase64String(MD5.HashData(_buffer.Current));

    private MemoryStream Buffered() => new(_buffer.Current.Array!, 0, _buffer.Current.Count, writable: false);
}
