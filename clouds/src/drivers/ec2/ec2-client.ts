import { EC2, type EC2ClientConfig, type Tag, type TagSpecification } from '@aws-sdk/client-ec2'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createPace } from '@muster/runtime/async/token-bucket.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import type { CloudHttp, CloudResponse } from '../../http/cloud-http.ts'
import { toCloudError } from './ec2-error.ts'
import { foreignEndpointOf } from './ec2-settings.ts'

/** Endpoint and credentials. */
export interface Ec2Access {
  readonly region: string
  readonly endpoint: string | undefined
  /** Added to every resource that a request tags. */
  readonly tags?: readonly Tag[]
  /** @default AWS's own default */
  readonly launchesPerSecond?: number | undefined
  readonly credentials: NonNullable<EC2ClientConfig['credentials']>
}

/** Sends one request to EC2, without retries. */
export type SendEc2Request = <T>(
  request: (ec2: EC2, options: { readonly abortSignal: AbortSignal }) => Promise<T>,
  signal: AbortSignal,
) => Promise<T>

type Handler = NonNullable<EC2ClientConfig['requestHandler']>

/** A signed request as the SDK passes it to the request handler. */
export interface SignedRequest {
  readonly method: string
  readonly query?: Readonly<Record<string, string>>
  readonly protocol: string
  readonly hostname: string
  readonly port?: number
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
}

/** The URL that a signed request is for. */
export function urlOf({ protocol, hostname, port, path, query }: SignedRequest): string {
  const search = String(new URLSearchParams(query))
  return `${protocol}//${hostname}${port === undefined ? '' : `:${port}`}${path}${search === '' ? '' : `?${search}`}`
}

/**
 * Creates an EC2 client. The AWS SDK serializes, signs and parses messages, but they are sent with the agent's own HTTP
 * client, which limits response sizes and tracks whether a request was sent. The SDK needs 90 MB of memory, so only the
 * EC2 driver imports this file.
 */
export async function createEc2Client(
  { region, credentials, endpoint, tags = [], launchesPerSecond }: Ec2Access,
  http: CloudHttp,
  clock: Clock,
): Promise<SendEc2Request> {
  const paces = foreignEndpointOf({ endpoint }) === undefined ? createPaces(clock, launchesPerSecond) : undefined
  const client = new EC2({
    region,
    credentials,
    ...withoutUndefined({ endpoint }),
    maxAttempts: 1,
    // Surface clock skew instead of hiding it, because it also breaks the cluster's certificates and tokens.
    disableClockSkewCorrection: true,
    requestHandler: createHandler(http, clock, paces),
  })
  client.middlewareStack.add((next) => (args) => next({ ...args, input: withTags(args.input, tags) }), {
    step: 'initialize',
  })
  return async (request, signal) => {
    try {
      return await request(client, { abortSignal: signal })
    } catch (error) {
      signal.throwIfAborted()
      throw error instanceof CloudError ? error : fromSdkError(error)
    }
  }
}

function withTags<Input extends object>(input: Input, tags: readonly Tag[]): Input {
  const { TagSpecifications: all } = input as { readonly TagSpecifications?: readonly TagSpecification[] }
  return { ...input, TagSpecifications: all?.map((one) => ({ ...one, Tags: [...(one.Tags ?? []), ...tags] })) }
}

/**
 * Converts an SDK error: either no credentials were found, or the response was unparsable and the outcome is unknown.
 */
function fromSdkError(error: unknown): CloudError {
  const { name, message } = error instanceof Error ? error : { name: '', message: String(error) }
  if (!/Credential|Token|Profile/i.test(name)) {
    return new CloudError('ambiguous', `EC2 returned a malformed response: ${sanitizeCloudMessage(message)}`)
  }
  return new CloudError('auth', `No credentials for EC2: ${message}`, {
    hint: 'Set "credentials" or "profile" in the [ec2] section, or attach an IAM role to this machine.',
  })
}

/**
 * Keeps the requests that a cluster sends for each worker within AWS's rate limits, because a throttled one backs off
 * for much longer. The bursts are a fifth smaller than AWS's, as requests may arrive closer together than they left.
 *
 * @see https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 */
function createPaces(clock: Clock, launchesPerSecond = 2) {
  return new Map([
    ['RunInstances', createPace(clock, { burst: 4, perSecond: launchesPerSecond })],
    ['TerminateInstances', createPace(clock, { burst: 80, perSecond: 5 })],
  ])
}

function createHandler(http: CloudHttp, clock: Clock, paces: ReturnType<typeof createPaces> | undefined): Handler {
  return {
    async handle(request: SignedRequest, { abortSignal: signal }: { readonly abortSignal: AbortSignal }) {
      const { headers, body = '' } = request
      const action = new URLSearchParams(body).get('Action') ?? ''
      const isRepeatable = !/^(Run|Create|Allocate)/.test(action)
      await paces?.get(action)?.(signal)
      const response = await http({
        method: 'POST',
        url: urlOf(request),
        headers,
        body,
        isRepeatable,
        isReadOnly: /^(Describe|Get)/.test(action) || new URLSearchParams(body).has('DryRun'),
        signal,
      })
      // Some EC2-compatible servers send errors with a success status.
      const isError = response.status !== 200 || /<Errors?>/.test(response.text.slice(0, 500))
      if (isError) throw toCloudError(response, isRepeatable, clock.now(), `ec2:${action}`)
      requireCompleteResponse(response, action, isRepeatable)
      return { response: { statusCode: 200, headers: {}, body: Buffer.from(response.text) } }
    },
    updateHttpClientConfig: () => undefined,
    httpHandlerConfigs: () => ({}),
  }
}

/**
 * Rejects incomplete responses. The SDK would parse a proxy's error page as an empty list, and a truncated response as
 * a shorter one.
 */
function requireCompleteResponse({ text }: CloudResponse, action: string, isRepeatable: boolean): void {
  const start = text.slice(0, 500).replace(/^\s*<\?xml[^>]*>\s*/, '')
  if (start.startsWith(`<${action}Response`) && /(\/|Response)>\s*$/.test(text.slice(-200))) return
  throw new CloudError(isRepeatable ? 'unavailable' : 'ambiguous', `EC2 returned an incomplete response to ${action}`, {
    hint: 'Check that "endpoint" points to the EC2 API, not to a web page or proxy.',
  })
}
