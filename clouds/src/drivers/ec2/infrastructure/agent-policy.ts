import { AGENT_TAG } from '../decode.ts'

/** What a gateway's agent may use. */
export interface PolicyScope {
  readonly partition: string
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
export function agentPolicy({ partition, region, gateway, subnets, groups }: PolicyScope): object {
  const arn = (resource: string) => `arn:${partition}:ec2:${region}:*:${resource}`
  const allow = (Action: readonly string[], Resource: readonly string[], equals?: object) => ({
    Effect: 'Allow',
    Action,
    Resource,
    ...(equals === undefined ? {} : { Condition: { StringEquals: equals } }),
  })
  const ec2 = (names: readonly string[], prefix = '') => names.map((name) => `ec2:${prefix}${name}`)
  const owned = [arn('instance/*'), arn('volume/*')]
  const creates = ['RunInstances', 'CreateVolume']
  return {
    Version: '2012-10-17',
    Statement: [
      allow([...ec2(READS, 'Describe'), 'pricing:GetProducts'], ['*']),
      allow(ec2(['RunInstances']), [
        ...['image', 'snapshot'].map((type) => `arn:${partition}:ec2:${region}::${type}/*`),
        ...['network-interface/*', 'spot-instances-request/*'].map(arn),
        ...subnets.map((id) => arn(`subnet/${id}`)),
        ...groups.map((id) => arn(`security-group/${id}`)),
      ]),
      allow(ec2(creates), owned, { [`aws:RequestTag/${AGENT_TAG}`]: gateway }),
      allow(ec2(['CreateTags']), owned, { 'ec2:CreateAction': creates }),
      allow(ec2(CHANGES), owned, { [`ec2:ResourceTag/${AGENT_TAG}`]: gateway }),
      // EC2 creates this role with an account's first spot instance.
      allow(['iam:CreateServiceLinkedRole'], ['*'], { 'iam:AWSServiceName': 'spot.amazonaws.com' }),
    ],
  }
}
