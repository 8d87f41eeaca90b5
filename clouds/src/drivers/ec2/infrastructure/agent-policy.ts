import { AGENT_TAG } from '../decode.ts'

/** What a gateway's agent may use. IDs may contain IAM's wildcards. */
export interface PolicyScope {
  readonly partition: string
  readonly account: string
  readonly region: string
  readonly gateway: string
  readonly subnets: readonly string[]
  readonly groups: readonly string[]
}

const READS = [
  'Instances',
  'Images',
  'InstanceTypes',
  'InstanceTypeOfferings',
  'SecurityGroups',
  'Subnets',
  'SpotPriceHistory',
  'Volumes',
]
const KEY_USES = ['CreateGrant', 'Decrypt', 'DescribeKey', 'GenerateDataKeyWithoutPlaintext', 'ReEncrypt*'].map(
  (name) => `kms:${name}`,
)
const CHANGES = [
  'TerminateInstances',
  'StartInstances',
  'StopInstances',
  'RebootInstances',
  'GetConsoleOutput',
  'AttachVolume',
  'DetachVolume',
  'ModifyVolume',
  'DeleteVolume',
]

/**
 * The policy of a gateway's role. It can change only instances and volumes that have the gateway's tag, which excludes
 * the gateway's own. It can neither tag existing resources nor pass a role.
 */
export function agentPolicy({ partition, account, region, gateway, subnets, groups }: PolicyScope): object {
  const arn = (resource: string) => `arn:${partition}:ec2:${region}:*:${resource}`
  const allow = (Action: readonly string[], Resource: readonly string[], like?: object) => ({
    Effect: 'Allow',
    Action,
    Resource,
    ...(like === undefined ? {} : { Condition: { StringLike: like } }),
  })
  const ec2 = (names: readonly string[], prefix = '') => names.map((name) => `ec2:${prefix}${name}`)
  const owned = [arn('instance/*'), arn('volume/*')]
  const parts = ['network-interface/*', 'spot-instances-request/*'].map(arn)
  const creates = ['RunInstances', 'CreateVolume']
  return {
    Version: '2012-10-17',
    Statement: [
      allow([...ec2(READS, 'Describe'), 'pricing:GetProducts', 'freetier:GetAccountPlanState'], ['*']),
      allow(ec2(['RunInstances']), [
        `arn:${partition}:ec2:${region}::image/*`,
        ...parts,
        ...subnets.map((id) => arn(`subnet/${id}`)),
        ...groups.map((id) => arn(`security-group/${id}`)),
      ]),
      // A launch that names one of the account's own snapshots could read a colleague's disk. Those behind
      // an image need no permission, as long as the request does not name them.
      {
        ...allow(ec2(['RunInstances']), [`arn:${partition}:ec2:${region}::snapshot/*`]),
        Condition: { StringNotEquals: { 'ec2:Owner': account } },
      },
      allow(ec2(creates), owned, { [`aws:RequestTag/${AGENT_TAG}`]: gateway }),
      allow(ec2(['CreateTags']), [...owned, ...parts], { 'ec2:CreateAction': creates }),
      allow(ec2(CHANGES), owned, { [`ec2:ResourceTag/${AGENT_TAG}`]: gateway }),
      // The account's default key and that of a shared image are not known here. Only EC2 can use them for the role.
      allow(KEY_USES, ['*'], { 'kms:ViaService': `ec2.${region}.amazonaws.com*` }),
      // EC2 creates this role with an account's first spot instance.
      allow(['iam:CreateServiceLinkedRole'], ['*'], { 'iam:AWSServiceName': 'spot.amazonaws.com' }),
    ],
  }
}

/** The policy that lets instances assume a role. */
export function trustPolicy(region: string): object {
  const Service = region.startsWith('cn-') ? 'ec2.amazonaws.com.cn' : 'ec2.amazonaws.com'
  return { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Principal: { Service }, Action: 'sts:AssumeRole' }] }
}
