import type { ResourceType, Tag } from '@aws-sdk/client-ec2'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isGatewayId, resourceName } from '../../../cloud/gateway-names.ts'
import type { AwsConnection } from '../aws-services.ts'
import type { SendEc2Request } from '../ec2-client.ts'
import { isAwsError } from '../ec2-error.ts'
import type { Ec2Settings } from '../ec2-settings.ts'

/** Tag key for the gateway that a resource was created for. */
export const GATEWAY_TAG = 'muster-gateway'

const RETRY_MS = 2000
/** With `RETRY_MS`, two minutes. A new resource is usually visible within seconds. */
const MAX_RETRIES = 60

/** What one call of an `Infrastructure` method works with. */
export interface Session extends AwsConnection {
  readonly settings: Ec2Settings
  readonly clock: Clock
  readonly signal: AbortSignal
  ec2<T>(request: (...client: Parameters<Parameters<SendEc2Request>[0]>) => Promise<T>): Promise<T>
}

/** Receives a line of progress. */
export type Report = (step: string) => void

/** The part of a create request that tags the resource in the same step. */
export function tagged(type: ResourceType, gateway: string, part?: string) {
  const Tags = [
    { Key: 'Name', Value: resourceName(gateway, part) },
    { Key: GATEWAY_TAG, Value: gateway },
  ]
  return { TagSpecifications: [{ ResourceType: type, Tags }] }
}

/** The gateway in a resource's tags. */
export function gatewayOf({ Tags = [] }: { readonly Tags?: Tag[] | undefined }): string | undefined {
  return Tags.find(({ Key, Value = '' }) => Key === GATEWAY_TAG && isGatewayId(Value))?.Value
}

/** Repeats a request while AWS does not know a resource that was just created. Its APIs are eventually consistent. */
export async function whenVisible<T>(
  { clock, signal }: Session,
  request: () => Promise<T>,
  code = /\.NotFound$|^NoSuchEntity$/,
): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await request()
    } catch (error) {
      if (retries === MAX_RETRIES || !isAwsError(error, code)) throw error
    }
    await clock.sleep(RETRY_MS, signal)
  }
}
