import { CloudError, type CloudErrorCode, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import { clockSkew } from '../../http/clock-skew.ts'
import type { CloudResponse } from '../../http/cloud-http.ts'

/** Maps EC2 error codes to `CloudErrorCode`. Other errors are classified by HTTP status. */
const CODES: readonly (readonly [code: CloudErrorCode, pattern: RegExp])[] = [
  ['throttled', /^(RequestLimitExceeded|Throttling|ThrottlingException|RequestThrottled|EC2ThrottledException)$/],
  ['quota', /(LimitExceeded|CountExceeded)$/],
  ['capacity', /^(Insufficient\w*(Capacity|Subnet)|UnfulfillableCapacity|SpotMaxPriceTooLow)$/],
  ['conflict', /^(IdempotentParameterMismatch|IdempotentInstanceToken\w*)$/],
  [
    'auth',
    /^(AuthFailure|SignatureDoesNotMatch|RequestExpired|ExpiredToken|Invalid(ClientTokenId|AccessKeyId|SecurityToken)|MissingAuthenticationToken|IncompleteSignature|UnrecognizedClient|InvalidSignature)(Exception)?$/,
  ],
  [
    'denied',
    /^(UnauthorizedOperation|AccessDenied(Exception)?|OperationNotPermitted|OptInRequired|PendingVerification|Blocked|AuthFailure\.ServiceLinkedRoleCreationNotPermitted)$/,
  ],
  [
    'unavailable',
    /^(Incorrect(Instance|Modification)?State|DependencyViolation|VolumeInUse|ConcurrentModification|InvalidGroup\.Duplicate|VolumeModificationRateExceeded)$/,
  ],
]

const HINTS: Readonly<Partial<Record<CloudErrorCode, string>>> = {
  auth: 'Check the access key: it may be wrong, deactivated or expired, or the region may not be enabled.',
  denied: "Check the key's permissions against docs/reference/clouds.md.",
  quota: 'Request a higher quota from AWS (Service Quotas, EC2), or lower "max_machines" in this agent\'s settings.',
}

/** Next steps for errors that the hint of their code would mislead about, by a pattern in the message. */
const SPECIFIC_HINTS: readonly (readonly [pattern: RegExp, hint: string])[] = [
  [/returned OperationNotPermitted:/, "Turn off the instance's termination or stop protection in the EC2 console."],
  [
    /returned PendingVerification:/,
    'AWS is verifying your account for this region. Try again after its email arrives.',
  ],
  [
    /not eligible for Free Tier/,
    "This account is on AWS's free plan. Upgrade it, or use only eligible types: --set flavors=t3.micro,t3.small,m7i-flex.large --cpus 2",
  ],
  [
    /Invalid IAM Instance Profile/,
    'Correct --set instance_profile=NAME. It is the name of an instance profile, not of a role.',
  ],
]

const TAGS = 'tags (--set tags=KEY=VALUE,KEY=VALUE)'
/** How to get a role for the gateway. */
export const ROLE_HINT = `If roles need a boundary, a path, a prefix or tags, add --set permissions_boundary=POLICY, --set iam_path=/PATH/, --set iam_prefix=TEXT or --set tags=KEY=VALUE. Or send the output of "muster up --print-role" to the administrator, and then add --set instance_profile=NAME.`

/** What organizations commonly require, by the type of the resource in a denial. AWS does not reveal the actual rule. */
const RULES: readonly (readonly [type: RegExp, requirement: string])[] = [
  [
    /^instance$/,
    `${TAGS}, or certain instance types (--set flavors=TYPE,TYPE). If it requires a role on every instance, ask for an exemption: Muster gives cluster machines none`,
  ],
  [/^volume$/, `${TAGS}, or its own key (--set kms_key=ARN)`],
  [/^(image|snapshot)$/, 'its own images (--set image_owners=ACCOUNT --image AMI)'],
  [/^(network-interface|elastic-ip)$/, `private subnets (--set public_addresses=off --set subnet=ID), or ${TAGS}`],
  [/^(vpc|subnet|internet-gateway)$/, `its own network (--set subnet=ID), or ${TAGS}`],
  [/^security-group/, `its own groups (--set create_security_groups=off --set security_groups=ID), or ${TAGS}`],
]

function denialHint(action: string, response: string): string {
  const text = response.slice(0, 2000)
  const denied = /not authorized to perform: (\w+:\w+)/.exec(text)?.[1] ?? action
  if (/^iam:(Create|Tag|Put|Add|Pass)/.test(denied)) return `${permissionHint([denied])} ${ROLE_HINT}`
  if (/^ec2:Describe/.test(denied) && text.includes('service control policy'))
    return `Your organization may allow only certain regions: set AWS_REGION to one of them. ${permissionHint([denied])}`
  const type = /SecurityGroup/.test(action) ? 'security-group' : /on resource: arn:[^\s/]*:([a-z-]+)\//.exec(text)?.[1]
  const rule = /:(Run|Create|Allocate|Authorize)/.test(action) ? RULES.find(([one]) => one.test(type ?? '')) : undefined
  return `${rule === undefined ? '' : `Your organization may require ${rule[1]}. `}${permissionHint([denied])}`
}

/** How long after its creation EC2 may still deny that a resource exists. Its API is eventually consistent. */
export const PROPAGATION_MS = 300_000

/** Whether an error is AWS's response with this code, such as `InvalidVolume.NotFound`. */
export function isAwsError(error: unknown, code: string | RegExp): boolean {
  const name = error instanceof CloudError ? /^\w+ returned ([\w.]+):/.exec(error.message)?.[1] : undefined
  return name !== undefined && (typeof code === 'string' ? name === code : code.test(name))
}

/** Returns the response, or undefined if AWS returns the error with this code. */
export async function ignoreError<T>(code: string | RegExp, response: Promise<T>): Promise<T | undefined> {
  try {
    return await response
  } catch (error) {
    if (isAwsError(error, code)) return undefined
    throw error
  }
}

/** Converts an unsuccessful response to a `CloudError`. @param action - as in a policy: `iam:GetRole` */
export function toCloudError(response: CloudResponse, isRepeatable: boolean, now: number, action?: string): CloudError {
  const service = action?.split(':')[0]?.toUpperCase() ?? 'EC2'
  const name = /<Code>([\w.]{1,100})<\/Code>/.exec(response.text)?.[1]
  // An instance shows the device name of a new attachment only after a while.
  const isDeviceTaken = /Attachment point \S+ is already in use/.test(response.text)
  const isNotInZone = name === 'Unsupported' && /Availability Zone/i.test(response.text)
  const code = isDeviceTaken ? 'unavailable' : isNotInZone ? 'capacity' : codeOf(name, response.status, isRepeatable)
  const skew = code === 'auth' ? clockSkew(response, now) : undefined
  if (skew !== undefined) {
    return new CloudError('auth', `${service} rejected the signature because ${skew} (${name})`, {
      hint: 'Enable NTP, for example with: timedatectl set-ntp true',
    })
  }
  const isUnauthorized = action !== undefined && /^(UnauthorizedOperation|AccessDenied)/.test(name ?? '')
  const general = isUnauthorized ? denialHint(action, response.text) : HINTS[code]
  const message = `${service} returned ${name ?? response.status}: ${extractMessage(response.text)}`
  const hint = SPECIFIC_HINTS.find(([pattern]) => pattern.test(message))?.[1] ?? general
  return new CloudError(code, message, hint === undefined ? {} : { hint })
}

/** The next step for a user who lacks these permissions. */
export function permissionHint(actions: readonly string[]): string {
  return `Ask the account's administrator to allow ${actions.join(', ')}. All permissions are listed in docs/reference/clouds.md.`
}

function codeOf(name: string | undefined, status: number, isRepeatable: boolean): CloudErrorCode {
  const match = name === undefined ? undefined : CODES.find(([, pattern]) => pattern.test(name))
  if (match !== undefined) return match[0]
  if (status === 429) return 'throttled'
  // After a server or proxy error, the request may still have been executed.
  if (status >= 500 || status === 408) return isRepeatable ? 'unavailable' : 'ambiguous'
  return name === undefined ? 'unavailable' : 'invalid'
}

const ENTITIES: Readonly<Record<string, string>> = { lt: '<', gt: '>', quot: '"', apos: "'", amp: '&' }

/**
 * Extracts the error message, or the text of a proxy's error page. Long base64 runs are redacted because they may be
 * user-data.
 */
function extractMessage(text: string): string {
  const rawMessage =
    /<Message>([^<]*)<\/Message>/.exec(text)?.[1] ?? text.slice(0, 10_000).replaceAll(/<[^>]{0,200}>/g, ' ')
  const plain = rawMessage.replaceAll(/&(lt|gt|quot|apos|amp);/g, (_, entity: string) => ENTITIES[entity] ?? '')
  return sanitizeCloudMessage(plain.replaceAll(/[\w+/=-]{40,}/g, '…'))
}

/** Classifies the `StateReason.Code` of a terminated instance. Returns undefined if its owner terminated it. */
export function terminationCodeOf(reason: string): CloudErrorCode | undefined {
  if (/UserInitiated|InstanceInitiatedShutdown|^Client\.InstanceTerminated/.test(reason)) return undefined
  const name = reason.slice(reason.indexOf('.') + 1)
  if (name.startsWith('SpotInstance')) return 'capacity'
  if (reason.startsWith('Server.')) return CODES.find(([, pattern]) => pattern.test(name))?.[0] ?? 'unavailable'
  return CODES.find(([, pattern]) => pattern.test(name))?.[0] ?? 'invalid'
}
