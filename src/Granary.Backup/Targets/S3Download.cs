using Amazon.S3.Model;

namespace Granary.Backup.Targets;

/// <summary>Reads one object. The SDK retries a request but not a response body, so a download that breaks or stalls is resumed here at its offset.</summary>
internal sealed class S3Download : Stream
{
    private const int MaxAttemptsWithoutProgress = 5;

    private readonly S3Connection _s3;
    private readonly string _key;
    private readonly CancellationToken _cancellationToken;
    private readonly string _version;
    private GetObjectResponse? _response;
    private long _position;

    /// <exception cref="FileNotFoundException">There is no such object.</exception>
    public S3Download(S3Connection s3, string key, CancellationToken cancellationToken)
    {
        (_s3, _key, _cancellationToken) = (s3, key, cancellationToken);
        _response = s3.Call(client => client.GetObjectAsync(s3.Bucket, key, cancellationToken), cancellationToken);
        (Length, _version) = (_response.ContentLength, _response.ETag);
    }

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length { get; }

    public override long Position
    {
        get => _position;
        set => throw new NotSupportedException();
    }

    public override int Read(byte[] buffer, int offset, int count)
    {
        for (var attempt = 1; count > 0 && _position != Length; attempt++)
        {
            _response ??= _s3.Call(client => client.GetObjectAsync(RequestForRest(), _cancellationToken), _cancellationToken);
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_cancellationToken);
            timeout.CancelAfter(S3Connection.Timeout);
            try
            {
                var read = _s3.Wait(() => _response.ResponseStream.ReadAsync(buffer, offset, count, timeout.Token), _cancellationToken);
                _position += read;
                return read > 0 || Length < 0 ? read : throw new IOException($"the download of {_key} ended early");
            }
            catch (IOException) when (attempt < MaxAttemptsWithoutProgress)
            {
                _response.Dispose();
                _response = null;
            }
        }

        return 0;
    }

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        _response?.Dispose();
        base.Dispose(disposing);
    }

    private GetObjectRequest RequestForRest() =>
        new() { BucketName = _s3.Bucket, Key = _key, ByteRange = new ByteRange($"bytes={_position}-"), EtagToMatch = _version };
}
