import { readFile } from 'node:fs/promises'
import { decodeConfigBytes } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { Hash } from '@smithy/core/serde'
import { SignatureV4 } from '@smithy/signature-v4'
import { CloudError, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import { type CloudHttp, createCloudHttp } from '../../http/cloud-http.ts'
import type { DriverContext } from '../driver.ts'
import { createEc2Client, type SendEc2Request } from './ec2-client.ts'
import { type AwsCredentials, openCredentials } from './ec2-credentials.ts'
import { toCloudError } from './ec2-error.ts'
import { type Ec2Settings, foreignEndpointOf } from './ec2-settings.ts'

/** The few requests that go to other services than EC2. An SDK client for each would add megabytes to the programs. */
export interface AwsServices {
  /** Sends a request in the query protocol, and returns the XML response. */
  query(
    action: `${'iam' | 'sts'}:${string}`,
    input: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<string>
  /** Sends a request in the JSON protocol, and returns the response's text. */
  json(
    action: `${'pricing' | 'servicequotas' | 'freetier' | 'kms'}:${string}`,
    input: object,
    signal: AbortSignal,
  ): Promise<string>
}

/** The clients for one account and region. */
export interface AwsConnection {
  readonly call: SendEc2Request
  readonly services: AwsServices
  readonly credentials: AwsCredentials
}

type Context = Omit<DriverContext, 'stateFolder'>

/** The API versions of the query protocol, and the target prefixes of the JSON protocol. */
const VERSIONS: Readonly<Record<string, string>> = {
  iam: '2010-05-08',
  sts: '2011-06-15',
  freetier: 'AWSFreeTierService',
  kms: 'TrentService',
  pricing: 'AWSPriceListService',
  servicequotas: 'ServiceQuotasV20190624',
}

/** Creates the clients, without sending a request. @throws {ConfigError} if credentials or certificates are unreadable */
export async function connectAws(settings: Ec2Settings, context: Context): Promise<AwsConnection> {
  const { region, endpoint, certificates, tags, launches_per_second: launchesPerSecond } = settings
  const { clock } = context
  const ca = certificates === undefined ? {} : { ca: await readCertificates(certificates) }
  const http = createCloudHttp({ ...context, ...ca })
  const credentials = await openCredentials(settings, context, http)
  const call = await createEc2Client({ region, endpoint, credentials, tags, launchesPerSecond }, http, clock)
  return { call, credentials, services: createAwsServices(settings, credentials, http, context) }
}

/** Reads the CA bundle that `certificates` names. @throws {ConfigError} unreadable */
export async function readCertificates(path: string): Promise<string> {
  const bytes = await readFile(path).catch((cause: unknown) => {
    const hint = 'Check "certificates", AWS_CA_BUNDLE, or "ca_bundle" in the AWS profile.'
    throw new ConfigError('unreadable', `Cannot read the CA certificates in ${path}`, { cause, hint })
  })
  return decodeConfigBytes(bytes, path)
}

/** Creates the client for IAM, STS, prices and quotas. */
export function createAwsServices(
  settings: Ec2Settings,
  credentials: AwsCredentials,
  http: CloudHttp,
  { clock, environment }: Context,
): AwsServices {
  const send = async (action: string, headers: Record<string, string>, body: string, signal: AbortSignal) => {
    const [service = ''] = action.split(':')
    const { host, region } = locate(service, settings.region)
    const variable = `AWS_ENDPOINT_URL_${service.toUpperCase().replace('QUOTAS', '_QUOTAS')}`
    const url = new URL(environment[variable] || (foreignEndpointOf(settings) ?? `https://${host}`))
    const signer = new SignatureV4({ service, region, credentials, sha256: Hash.bind(null, 'sha256') })
    const { protocol, hostname, pathname: path } = url
    const request = { method: 'POST', protocol, hostname, path, body, headers: { ...headers, host: url.host } }
    const signed = await signer.sign(request, { signingDate: new Date(clock.now()) })
    const response = await http({
      method: 'POST',
      url: url.href,
      headers: signed.headers,
      body,
      isRepeatable: true,
      isReadOnly: /:(Describe|Get|List|Simulate)/.test(action),
      signal,
    })
    if (response.status === 200) return response.text
    throw toCloudError({ ...response, text: asXmlError(response.text) }, true, clock.now(), action)
  }
  return {
    async query(action, input, signal) {
      const [service = '', Action = ''] = action.split(':')
      const body = String(new URLSearchParams({ Action, Version: VERSIONS[service] ?? '', ...input }))
      const text = await send(action, { 'content-type': 'application/x-www-form-urlencoded' }, body, signal)
      // A proxy's page must not pass for an empty list.
      if (text.includes(`</${Action}Response>`)) return text
      throw new CloudError('unavailable', `AWS returned an incomplete response to ${action}`)
    },
    json(action, input, signal) {
      const [service = '', name] = action.split(':')
      const headers = {
        'content-type': `application/x-amz-json-${service === 'freetier' ? '1.0' : '1.1'}`,
        'x-amz-target': `${VERSIONS[service]}.${name}`,
      }
      return send(action, headers, JSON.stringify(input), signal)
    },
  }
}

/** Returns the host of a service, and the region to sign for. IAM and the price list are not regional. */
function locate(service: string, region: string): { readonly host: string; readonly region: string } {
  const isChina = region.startsWith('cn-')
  const domain = isChina ? 'amazonaws.com.cn' : 'amazonaws.com'
  if (service === 'pricing') return { host: 'api.pricing.us-east-1.amazonaws.com', region: 'us-east-1' }
  if (service === 'freetier') return { host: 'freetier.us-east-1.api.aws', region: 'us-east-1' }
  if (service !== 'iam') return { host: `${service}.${region}.${domain}`, region }
  if (isChina) return { host: `iam.cn-north-1.${domain}`, region: 'cn-north-1' }
  if (region.startsWith('us-gov-')) return { host: `iam.us-gov.${domain}`, region: 'us-gov-west-1' }
  return { host: `iam.${domain}`, region: 'us-east-1' }
}

/** Rewrites an error of the JSON protocol, so that all errors are classified in one place. */
function asXmlError(text: string): string {
  const start = text.slice(0, 10_000)
  const code = /"__type"\s*:\s*"(?:[^"#]*#)?(\w+)/.exec(start)?.[1]
  const message = /"message"\s*:\s*"([^"<]*)/i.exec(start)?.[1] ?? ''
  return code === undefined ? text : `<Code>${code}</Code><Message>${message}</Message>`
}

/** The texts of all elements with this name. For IAM's names, paths and ARNs, which contain no markup. */
export function elementTexts(xml: string, name: string): readonly string[] {
  return [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(([, text = '']) => text.trim())
}

/** Identifies whose credentials are in use. This needs no permission. */
export async function readCaller(services: AwsServices, signal: AbortSignal) {
  const xml = await services.query('sts:GetCallerIdentity', {}, signal)
  const [arn = ''] = elementTexts(xml, 'Arn')
  const [, partition, account] = /^arn:([\w-]+):\w+::(\d+):/.exec(arn) ?? []
  if (partition !== undefined && account !== undefined) return { arn, partition, account }
  throw new CloudError('unavailable', `STS returned an invalid identity: ${sanitizeCloudMessage(arn)}`)
}
