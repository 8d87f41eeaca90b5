import type { Image as Ec2Image } from '@aws-sdk/client-ec2'
import type { CreateRequest } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import type { SendEc2Request } from './ec2-client.ts'
import { isAwsError } from './ec2-error.ts'
import type { Ec2Settings } from './ec2-settings.ts'
import { runInstancesRequest } from './run-request.ts'

/** An address is taken, is outside the subnet, or was left out of an earlier request with the same token. */
const ADDRESS_REFUSED = /^(InvalidIPAddress\.InUse|InvalidParameterValue|IdempotentParameterMismatch)$/

/**
 * Launches an instance in the first subnet whose zone has capacity, and returns its ID.
 *
 * A client token holds only within the zone that a request names. The subnet is therefore reserved before each attempt,
 * and a retry after a lost response starts with it.
 *
 * @see https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html
 */
export async function launchInstance(
  call: SendEc2Request,
  request: CreateRequest,
  image: Ec2Image,
  settings: Ec2Settings,
  signal: AbortSignal,
): Promise<string> {
  const send = async (subnet: string | undefined, preferredAddress?: string) => {
    const input = runInstancesRequest({ ...request, preferredAddress }, image, settings, subnet)
    const { Instances } = await call((ec2, options) => ec2.runInstances(input, options), signal)
    const id = Instances?.[0]?.InstanceId
    if (!id) throw new CloudError('ambiguous', 'EC2 accepted the request but did not return an instance ID')
    return id
  }
  const run = (subnet: string | undefined) =>
    send(subnet, request.preferredAddress).catch((error: unknown) => {
      if (request.preferredAddress === undefined || !isAwsError(error, ADDRESS_REFUSED)) throw error
      return send(subnet)
    })
  if (settings.subnet.length <= 1) return run(settings.subnet[0])
  const usable = await subnetsIn(call, request.zone, settings.subnet, signal)
  const reserved = request.reservation?.['subnet']
  let failure = new CloudError('invalid', `None of the configured subnets is in zone ${request.zone}`, {
    hint: 'Add a subnet in the zone of the volume to "subnet".',
  })
  for (const subnet of new Set(reserved === undefined ? usable : [reserved, ...usable])) {
    await request.reserve({ subnet })
    try {
      return await run(subnet)
    } catch (error) {
      if (!(error instanceof CloudError) || error.code !== 'capacity') throw error
      failure = error
    }
  }
  throw failure
}

async function subnetsIn(call: SendEc2Request, zone: string | undefined, ids: readonly string[], signal: AbortSignal) {
  if (zone === undefined) return ids
  const { Subnets = [] } = await call((ec2, options) => ec2.describeSubnets({}, options), signal)
  return ids.filter((id) => Subnets.some((subnet) => subnet.SubnetId === id && subnet.AvailabilityZone === zone))
}
