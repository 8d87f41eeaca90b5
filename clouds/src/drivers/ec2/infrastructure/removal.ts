import type { Tag } from '@aws-sdk/client-ec2'
import { CloudError } from '../../../cloud/cloud-error.ts'
import type { InfrastructureResource } from '../../../cloud/infrastructure.ts'
import { ignoreError, isAwsError } from '../ec2-error.ts'
import { readInventory } from './inventory.ts'
import { deleteInstanceProfile, deleteRole, listRoles } from './role.ts'
import { gatewayOf, type Session } from './session.ts'

const DELETE: Readonly<Record<string, (session: Session, id: string) => Promise<unknown>>> = {
  'Elastic IP': ({ ec2 }, AllocationId) => ec2((api, options) => api.releaseAddress({ AllocationId }, options)),
  'security group': ({ ec2 }, GroupId) => ec2((api, options) => api.deleteSecurityGroup({ GroupId }, options)),
  subnet: ({ ec2 }, SubnetId) => ec2((api, options) => api.deleteSubnet({ SubnetId }, options)),
  'internet gateway': deleteInternetGateway,
  VPC: ({ ec2 }, VpcId) => ec2((api, options) => api.deleteVpc({ VpcId }, options)),
  'instance profile': deleteInstanceProfile,
  'IAM role': deleteRole,
}

/** Lists the resources of all gateways in the region, in an order in which they can be deleted. */
export async function listResources(session: Session): Promise<readonly InfrastructureResource[]> {
  const [inventory, roles] = await Promise.all([readInventory(session), listRoles(session)])
  const own = <T extends { readonly Tags?: Tag[] | undefined }>(kind: string, all: readonly T[], key: keyof T) =>
    all.flatMap((one) => {
      const [gateway, id] = [gatewayOf(one), String(one[key])]
      const name = one.Tags?.find(({ Key }) => Key === 'Name')?.Value ?? id
      return gateway === undefined ? [] : [{ kind, id, name, gateway }]
    })
  return [
    ...own('Elastic IP', inventory.addresses, 'AllocationId'),
    ...roles,
    ...own('security group', inventory.groups, 'GroupId'),
    ...own('subnet', inventory.subnets, 'SubnetId'),
    ...own('internet gateway', inventory.internetGateways, 'InternetGatewayId'),
    ...own('VPC', inventory.vpcs, 'VpcId'),
  ]
}

/** Deletes one result of `listResources`. @throws {CloudError} conflict - it is still in use */
export async function deleteResource(session: Session, { kind, id, name }: InfrastructureResource): Promise<void> {
  const remove = DELETE[kind]
  if (remove === undefined) throw new CloudError('invalid', `Muster creates no ${kind} on AWS`)
  try {
    await ignoreError(/\.NotFound$|^NoSuchEntity$/, remove(session, id))
  } catch (cause) {
    // For an address that is still associated, EC2 may return `AuthFailure`.
    const isAssociated = kind === 'Elastic IP' && isAwsError(cause, 'AuthFailure')
    if (!isAssociated && !isAwsError(cause, /^(DependencyViolation|DeleteConflict)$|\.InUse$/)) throw cause
    throw new CloudError('conflict', `The ${kind} ${name} is still in use: ${(cause as CloudError).message}`, {
      cause,
      hint: 'Try again in a few minutes. If it stays in use, remove what you added to it in the AWS console.',
    })
  }
}

async function deleteInternetGateway({ ec2 }: Session, InternetGatewayId: string): Promise<void> {
  const query = { InternetGatewayIds: [InternetGatewayId] }
  const { InternetGateways = [] } = await ec2((api, options) => api.describeInternetGateways(query, options))
  for (const { VpcId } of InternetGateways[0]?.Attachments ?? []) {
    const detach = ec2((api, options) => api.detachInternetGateway({ InternetGatewayId, VpcId }, options))
    await ignoreError('Gateway.NotAttached', detach)
  }
  await ec2((api, options) => api.deleteInternetGateway({ InternetGatewayId }, options))
}
