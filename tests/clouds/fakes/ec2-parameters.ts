const TAGS = String.raw`TagSpecification\.\d+\.(ResourceType|Tag\.\d+\.(Key|Value))`
const DISK = String.raw`BlockDeviceMapping\.\d+\.(DeviceName|Ebs\.(DeleteOnTermination|VolumeSize|VolumeType|Encrypted|KmsKeyId))`
const NETWORK = String.raw`NetworkInterface\.\d+\.(DeviceIndex|DeleteOnTermination|SubnetId|AssociatePublicIpAddress|SecurityGroupId\.\d+)`
const MARKET = String.raw`InstanceMarketOptions\.(MarketType|SpotOptions\.(MaxPrice|SpotInstanceType|InstanceInterruptionBehavior))`
const FILTER = String.raw`Filter\.\d+\.(Name|Value\.\d+)`
const RUN = 'ImageId|InstanceType|MinCount|MaxCount|ClientToken|UserData|InstanceInitiatedShutdownBehavior|SubnetId'

/** Names of parameters that each action takes, besides `Action` and `Version`; others are refused, as EC2 does. */
export const PARAMETERS: Readonly<Record<string, RegExp>> = {
  RunInstances: only(
    RUN,
    String.raw`SecurityGroupId\.\d+|MetadataOptions\.Http(Tokens|PutResponseHopLimit)|Placement\.AvailabilityZone`,
    TAGS,
    DISK,
    NETWORK,
    MARKET,
  ),
  DescribeInstances: only(String.raw`InstanceId\.\d+|MaxResults|NextToken`, FILTER),
  TerminateInstances: only(String.raw`InstanceId\.\d+`),
  StartInstances: only(String.raw`InstanceId\.\d+`),
  StopInstances: only(String.raw`InstanceId\.\d+`),
  RebootInstances: only(String.raw`InstanceId\.\d+`),
  DescribeSubnets: only(FILTER),
  DescribeImages: only(String.raw`ImageId\.\d+|Owner\.\d+|MaxResults|NextToken`, FILTER),
  DescribeInstanceTypes: only(String.raw`InstanceType\.\d+|MaxResults|NextToken`, FILTER),
  DescribeSpotPriceHistory: only(
    String.raw`InstanceType\.\d+|ProductDescription\.\d+|StartTime|EndTime|AvailabilityZone|MaxResults|NextToken`,
    FILTER,
  ),
  DescribeSecurityGroups: only(String.raw`GroupId\.\d+`, FILTER),
  DescribeInstanceTypeOfferings: only('LocationType', FILTER),
  CreateVolume: only('AvailabilityZone|Size|VolumeType|ClientToken|Encrypted|KmsKeyId', TAGS),
  DescribeVolumes: only(String.raw`VolumeId\.\d+|MaxResults|NextToken`, FILTER),
  AttachVolume: only('VolumeId|InstanceId|Device'),
  DetachVolume: only('VolumeId|InstanceId|Device|Force'),
  ModifyVolume: only('VolumeId|Size'),
  DeleteVolume: only('VolumeId'),
  GetConsoleOutput: only('InstanceId'),
}

function only(...names: readonly string[]): RegExp {
  return new RegExp(`^(${names.join('|')})$`)
}

/** The parameters of a request. */
export class Parameters {
  readonly #all: ReadonlyMap<string, string>

  constructor(body: string) {
    this.#all = new Map(new URLSearchParams(body))
  }

  get(name: string): string | undefined {
    return this.#all.get(name)
  }

  /** `Name.1`, `Name.2` … */
  list(name: string): readonly string[] {
    return [...this.#all]
      .filter(([key]) => key.startsWith(`${name}.`) && /^\d+$/.test(key.slice(name.length + 1)))
      .map(([, value]) => value)
  }

  filters(): readonly { readonly name: string; readonly values: readonly string[] }[] {
    const numbers = [...this.#all.keys()].flatMap((key) => /^Filter\.(\d+)\.Name$/.exec(key)?.[1] ?? [])
    return numbers.map((at) => ({ name: this.get(`Filter.${at}.Name`) ?? '', values: this.list(`Filter.${at}.Value`) }))
  }

  /** Tags for a type of resource. */
  tags(type: string): ReadonlyMap<string, string> {
    const specification = [1, 2, 3, 4].find((at) => this.get(`TagSpecification.${at}.ResourceType`) === type)
    const prefix = `TagSpecification.${specification}.Tag`
    const numbers = [...this.#all.keys()].flatMap((key) =>
      key.startsWith(prefix) && key.endsWith('.Key') ? key.slice(0, -4) : [],
    )
    return new Map(numbers.map((tag) => [this.get(`${tag}.Key`) ?? '', this.get(`${tag}.Value`) ?? '']))
  }

  unknown(known: RegExp): string | undefined {
    return [...this.#all.keys()].find((key) => key !== 'Action' && key !== 'Version' && !known.test(key))
  }

  /** The parameters that must match when an idempotency token is reused. */
  text(): string {
    return JSON.stringify([...this.#all].toSorted(([left], [right]) => (left < right ? -1 : 1)))
  }
}
