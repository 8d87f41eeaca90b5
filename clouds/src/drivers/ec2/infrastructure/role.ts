import { CloudError } from '../../../cloud/cloud-error.ts'
import { resourceName } from '../../../cloud/gateway-names.ts'
import type { InfrastructurePlan, InfrastructureResource } from '../../../cloud/infrastructure.ts'
import { elementTexts, readCaller } from '../aws-services.ts'
import { ignoreError, isAwsError } from '../ec2-error.ts'
import { readTokenPages } from '../read-pages.ts'
import { agentPolicy, type PolicyScope, trustPolicy } from './agent-policy.ts'
import { GATEWAY_TAG, type Session, whenVisible } from './session.ts'

const PolicyName = 'cloud-agent'
const ROLE_ACTIONS = ['CreateRole', 'TagRole', 'PutRolePolicy', 'PassRole'].map((name) => `iam:${name}`)
const PROFILE_ACTIONS = [
  'CreateInstanceProfile',
  'TagInstanceProfile',
  'GetInstanceProfile',
  'AddRoleToInstanceProfile',
].map((name) => `iam:${name}`)

/** Whether a gateway's role exists, and the permissions that the user lacks for it. */
export interface RoleAccess {
  readonly exists: boolean
  readonly missing: readonly string[]
}

function iam({ services, signal }: Session, action: string, input: Readonly<Record<string, string>>) {
  return services.query(`iam:${action}`, input, signal)
}

/** The name of a gateway's instance profile, and of the role that Muster creates. IAM is global, so it has the region. */
export function profileName({ settings }: Session, gateway: string): string {
  return settings.instance_profile?.split('/').at(-1) ?? settings.iam_prefix + resourceName(gateway, settings.region)
}

/** The ARN of the configured permissions boundary. */
export async function boundaryOf({ settings, services, signal }: Session): Promise<string | undefined> {
  const { permissions_boundary: policy } = settings
  if (policy === undefined || policy.startsWith('arn:')) return policy
  const { partition, account } = await readCaller(services, signal)
  return `arn:${partition}:iam::${account}:policy/${policy}`
}

/** Checks the instance profile that the settings name, as far as the user may read it. */
export async function checkGivenProfile(session: Session, gateway: string): Promise<InfrastructurePlan['problems']> {
  if (session.settings.instance_profile === undefined) return []
  const InstanceProfileName = profileName(session, gateway)
  try {
    const xml = await ignoreError('NoSuchEntity', iam(session, 'GetInstanceProfile', { InstanceProfileName }))
    if (elementTexts(xml ?? '', 'RoleName').length > 0) return []
    const message = `The instance profile ${InstanceProfileName} ${xml === undefined ? 'does not exist' : 'has no role'}`
    return [{ message, hint: 'Correct the name, or send the output of "muster up --print-role" to the administrator.' }]
  } catch (error) {
    if (isRefusal(error)) return []
    throw error
  }
}

/** Whether the user may not use IAM, or an EC2-compatible API has none. */
function isRefusal(error: unknown): boolean {
  return isAwsError(error, /^(AccessDenied|UnauthorizedOperation|InvalidAction)/)
}

/** Finds out whether the user can give the gateway a role. IAM has no dry run, so this may miss a permission. */
export async function checkRole(session: Session, gateway: string): Promise<RoleAccess> {
  if (session.settings.instance_profile !== undefined) return { exists: true, missing: [] }
  try {
    const role = await ignoreError('NoSuchEntity', iam(session, 'GetRole', { RoleName: profileName(session, gateway) }))
    return role === undefined
      ? { exists: false, missing: await simulate(session, gateway) }
      : { exists: true, missing: [] }
  } catch (error) {
    if (isRefusal(error)) return { exists: false, missing: ['iam:GetRole', ...ROLE_ACTIONS, ...PROFILE_ACTIONS] }
    throw error
  }
}

/** Returns the actions that IAM's policy simulator denies, or none if it cannot be used. */
async function simulate(session: Session, gateway: string): Promise<readonly string[]> {
  const { arn, partition, account } = await readCaller(session.services, session.signal)
  try {
    const RoleName = /:assumed-role\/([^/]+)/.exec(arn)?.[1]
    const [principal = arn] =
      RoleName === undefined ? [] : elementTexts(await iam(session, 'GetRole', { RoleName }), 'Arn')
    const xml = await iam(session, 'SimulatePrincipalPolicy', {
      PolicySourceArn: principal,
      'ResourceArns.member.1': `arn:${partition}:iam::${account}:role${session.settings.iam_path}${profileName(session, gateway)}`,
      ...Object.fromEntries(ROLE_ACTIONS.map((action, index) => [`ActionNames.member.${index + 1}`, action])),
    })
    // A policy with conditions may allow the real request, unless they concern a boundary that it will not have either.
    const keys = [...xml.matchAll(/<MissingContextValues>(.*?)<\/MissingContextValues>/gs)].flatMap(([, list = '']) =>
      elementTexts(list, 'member'),
    )
    const hasBoundary = session.settings.permissions_boundary !== undefined
    if (keys.some((key) => hasBoundary || key !== 'iam:PermissionsBoundary')) return []
    // The simulator reports false denials under service control policies: https://github.com/aws/aws-sdk/issues/102
    if (elementTexts(xml, 'AllowedByOrganizations').includes('false')) return []
    const decisions = elementTexts(xml, 'EvalDecision')
    return elementTexts(xml, 'EvalActionName').filter((_, index) => decisions[index] !== 'allowed')
  } catch (error) {
    if (error instanceof CloudError) return []
    throw error
  }
}

/** Creates the role and its instance profile if they are missing. The role has no permissions yet. */
export async function ensureRole(session: Session, gateway: string): Promise<void> {
  const { region, iam_path: Path, tags } = session.settings
  const name = profileName(session, gateway)
  const tagFields = [{ Key: GATEWAY_TAG, Value: gateway }, ...tags].flatMap((tag, index) =>
    Object.entries(tag).map(([field, text]) => [`Tags.member.${index + 1}.${field}`, text]),
  )
  const common = { Path, ...Object.fromEntries(tagFields) }
  const PermissionsBoundary = await boundaryOf(session)
  const role = { RoleName: name, ...(PermissionsBoundary && { PermissionsBoundary }) }
  const existing = await ignoreError('NoSuchEntity', iam(session, 'GetRole', { RoleName: name }))
  if (existing === undefined) {
    const input = { ...common, ...role, AssumeRolePolicyDocument: JSON.stringify(trustPolicy(region)) }
    await ignoreError('EntityAlreadyExists', iam(session, 'CreateRole', input))
  } else if (PermissionsBoundary && !elementTexts(existing, 'PermissionsBoundaryArn').includes(PermissionsBoundary))
    await iam(session, 'PutRolePermissionsBoundary', role)
  const profile = { InstanceProfileName: name }
  await ignoreError('EntityAlreadyExists', iam(session, 'CreateInstanceProfile', { ...common, ...profile }))
  const xml = await whenVisible(session, () => iam(session, 'GetInstanceProfile', profile))
  if (elementTexts(xml, 'RoleName').includes(name)) return
  await whenVisible(session, () => iam(session, 'AddRoleToInstanceProfile', { ...profile, RoleName: name }))
}

/** Sets the role's permissions, replacing earlier ones. */
export async function putPolicy(
  session: Session,
  scope: Omit<PolicyScope, 'partition' | 'account' | 'region'>,
): Promise<void> {
  const { partition, account } = await readCaller(session.services, session.signal)
  const PolicyDocument = JSON.stringify(agentPolicy({ ...scope, partition, account, region: session.settings.region }))
  const input = { RoleName: profileName(session, scope.gateway), PolicyName, PolicyDocument }
  await whenVisible(session, () => iam(session, 'PutRolePolicy', input))
}

/** Gives an instance the gateway's role. @throws {CloudError} conflict - it has another one */
export async function attachRole(session: Session, gateway: string, InstanceId: string): Promise<void> {
  const Name = profileName(session, gateway)
  const Filters = [{ Name: 'instance-id', Values: [InstanceId] }]
  const { IamInstanceProfileAssociations: all = [] } = await session.ec2((api, options) =>
    api.describeIamInstanceProfileAssociations({ Filters }, options),
  )
  const current = all.find((one) => one.InstanceId === InstanceId && one.State?.startsWith('associat'))
    ?.IamInstanceProfile?.Arn
  if (current?.endsWith(`/${Name}`)) return
  if (current !== undefined) {
    throw new CloudError(
      'conflict',
      `The gateway's instance ${InstanceId} already has the instance profile ${current}`,
      {
        hint: 'Detach it in the EC2 console (Actions, Security, Modify IAM role), and try again.',
      },
    )
  }
  const input = { InstanceId, IamInstanceProfile: { Name } }
  const associate = () => session.ec2((api, options) => api.associateIamInstanceProfile(input, options))
  // EC2 calls a profile invalid until it has learned of it.
  await whenVisible(session, associate, /^InvalidParameterValue$|\.NotFound$/)
}

/** Lists the instance profiles and roles of this region's gateways. A user without access to IAM has none. */
export async function listRoles(session: Session): Promise<readonly InfrastructureResource[]> {
  const list = async (kind: string, type: string) => {
    const rows = await readTokenPages(async (Marker) => {
      const xml = await iam(session, `List${type}s`, {
        MaxItems: '1000',
        ...(Marker === undefined ? {} : { Marker }),
      })
      const names = elementTexts(xml, `${type}Name`)
      const isTruncated = elementTexts(xml, 'IsTruncated')[0] === 'true'
      return { rows: names.map((id) => ({ id })), next: isTruncated ? elementTexts(xml, 'Marker')[0] : undefined }
    }).catch((error: unknown) => {
      if (isRefusal(error)) return []
      throw error
    })
    return rows.flatMap(({ id }) => {
      const gateway = new RegExp(`muster-(gw[0-9a-f]{10})-${session.settings.region}$`).exec(id)?.[1]
      return gateway === undefined ? [] : [{ kind, id, name: id, gateway }]
    })
  }
  return (await Promise.all([list('instance profile', 'InstanceProfile'), list('IAM role', 'Role')])).flat()
}

/** Deletes an instance profile, which must be emptied first. */
export async function deleteInstanceProfile(session: Session, InstanceProfileName: string): Promise<void> {
  const xml = await iam(session, 'GetInstanceProfile', { InstanceProfileName })
  for (const RoleName of elementTexts(xml, 'RoleName')) {
    await ignoreError('NoSuchEntity', iam(session, 'RemoveRoleFromInstanceProfile', { InstanceProfileName, RoleName }))
  }
  await iam(session, 'DeleteInstanceProfile', { InstanceProfileName })
}

/** Deletes a role with its policy. */
export async function deleteRole(session: Session, RoleName: string): Promise<void> {
  await ignoreError('NoSuchEntity', iam(session, 'DeleteRolePolicy', { RoleName, PolicyName }))
  if ((await ignoreError('DeleteConflict', iam(session, 'DeleteRole', { RoleName }))) !== undefined) return
  // Organizations attach policies of their own to every instance's role, such as that of Systems Manager.
  for (const PolicyArn of elementTexts(await iam(session, 'ListAttachedRolePolicies', { RoleName }), 'PolicyArn'))
    await iam(session, 'DetachRolePolicy', { RoleName, PolicyArn })
  await iam(session, 'DeleteRole', { RoleName })
}
