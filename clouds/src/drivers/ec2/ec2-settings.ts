import { type ConfigOf, type Field, type FieldDecoder, flag, integer, oneOf } from '@muster/runtime/config/config.ts'
import { guestNames } from '../settings/guest-settings.ts'
import { apiUrl, currency, flavorPrices, money, names, optionalText } from '../settings/setting-decoders.ts'
import { volumePrice } from '../settings/volume-settings.ts'

const region: FieldDecoder<string> = (value) =>
  /^[a-z0-9-]{2,40}$/i.test(value) ? { value } : { problem: 'must be a region such as eu-west-1' }

/** AWS's limits on a tag. Muster sets `Name` and `muster-…` itself. */
const TAG = /^(?!Name\s*=|muster-|aws:)([^=]{1,128}?)\s*=\s*(.{0,256})$/

const tags: FieldDecoder<readonly Tag[]> = (value) => {
  const items = value.split(',').map((item) => TAG.exec(item.trim()))
  if (!items.every((item) => item !== null))
    return { problem: 'must be a comma-separated list of KEY=VALUE, without the keys Name, muster-* and aws:*' }
  return { value: items.map(([, Key = '', Value = '']) => ({ Key, Value })) }
}

function matching(pattern: RegExp, example: string): FieldDecoder<string> {
  return (value) => (pattern.test(value) ? { value } : { problem: `must be ${example}` })
}

/** A tag that the user has chosen. */
export interface Tag {
  readonly Key: string
  readonly Value: string
}

/** Size of a root disk unless one is requested. The 8 GiB of most images leave little room for packages and scratch files. */
export const DEFAULT_DISK_GIB = 20

/** Settings of the `ec2` driver. */
export const EC2_FIELDS = {
  region: { decode: region } as Field<string>,
  /** URL of an EC2-compatible API. Defaults to AWS. */
  endpoint: { decode: apiUrl, default: undefined } as Field<string | undefined>,
  /** Path of a CA bundle (PEM) for the endpoint. */
  certificates: optionalText,
  /** Path of a file in the format of `~/.aws/credentials` (mode 0600). */
  credentials: optionalText,
  /**
   * Profile in the `credentials` file, or else in `~/.aws`. If neither this nor `credentials` is set, the SDK tries
   * environment variables, the `default` profile and the instance role.
   */
  profile: optionalText,
  /** Instance types to use instead of the current general-purpose ones, with hourly prices that replace AWS's. */
  flavors: { decode: flavorPrices, default: undefined } as Field<ReadonlyMap<string, number | undefined> | undefined>,
  currency: { decode: currency, default: 'USD' } as Field<string>,
  /** Whether the catalog has the images that the distributions publish on AWS. */
  stock_images: { decode: flag, default: true } as Field<boolean>,
  /** Further accounts whose images appear in the catalog. */
  image_owners: { decode: names, default: ['self'] } as Field<readonly string[]>,
  /** Name patterns of the images in the catalog. `*` is a wildcard. */
  images: { decode: names, default: ['*'] } as Field<readonly string[]>,
  /** For `muster up`: the ID of the VPC to use, or `new`. Defaults to the default VPC, if there is one. */
  vpc: optionalText,
  /** IDs of subnets in one VPC, tried in this order. By default EC2 chooses among the default subnets. */
  subnet: { decode: names, default: [] } as Field<readonly string[]>,
  /** For `muster up`: a public subnet for the gateway alone. */
  gateway_subnet: optionalText,
  /** Whether every machine gets a public address, or none. By default the subnet decides for those without public access. */
  public_addresses: { decode: flag, default: undefined } as Field<boolean | undefined>,
  /** For `muster up`: whether it creates security groups, or uses only `security_groups`. */
  create_security_groups: { decode: flag, default: true } as Field<boolean>,
  /** For `muster up`: the name or ARN of the gateway's instance profile, if an administrator has created it. */
  instance_profile: optionalText,
  /** For the role that `muster up` creates otherwise: a policy's name or ARN, the role's path, and the start of its name. */
  permissions_boundary: {
    decode: matching(/^[\w+=,.@:/-]+$/, "a policy's name or ARN"),
    default: undefined,
  } as Field<string | undefined>,
  iam_path: { decode: matching(/^\/([\w+=,.@-]+\/)*$/, 'a path such as /research/'), default: '/' } as Field<string>,
  iam_prefix: {
    decode: matching(/^[\w+=,.@-]{1,24}$/, 'up to 24 characters such as lab-'),
    default: '',
  } as Field<string>,
  /** Added to everything that is created. */
  tags: { decode: tags, default: [] } as Field<readonly Tag[]>,
  /** The ID, ARN or `alias/NAME` of the key for disks and volumes, or `none`. Defaults to the account's key for EBS. */
  kms_key: optionalText,
  /** Security group IDs. Defaults to the VPC's default group. */
  security_groups: { decode: names, default: [] } as Field<readonly string[]>,
  /** Added to `security_groups` for machines with public access. */
  public_security_groups: { decode: names, default: [] } as Field<readonly string[]>,
  /** Replaces `security_groups` for the machines of guests, who are refused without it. */
  guest_security_groups: guestNames,
  /** Root volume size. Defaults to what the service requests, or else `DEFAULT_DISK_GIB`. */
  disk_gib: { decode: integer(1, 16_384), default: undefined } as Field<number | undefined>,
  disk_type: { decode: oneOf('gp2', 'gp3', 'standard'), default: undefined } as Field<
    'gp2' | 'gp3' | 'standard' | undefined
  >,
  /** EBS type for volumes. */
  volume_type: { decode: oneOf('gp2', 'gp3', 'st1', 'sc1', 'standard'), default: 'gp3' } as Field<
    'gp2' | 'gp3' | 'st1' | 'sc1' | 'standard'
  >,
  volume_price: volumePrice,
  /** The account's refill rate for `RunInstances`, if AWS has raised it. */
  launches_per_second: { decode: integer(1, 1000), default: undefined } as Field<number | undefined>,
  /** Maximum hourly spot price. Defaults to the on-demand price. */
  spot_price: { decode: money, default: undefined } as Field<number | undefined>,
} as const

/** The decoded settings. */
export type Ec2Settings = ConfigOf<typeof EC2_FIELDS>

/** The endpoint, unless it belongs to AWS. Such an API is expected to serve IAM and the other services too. */
export function foreignEndpointOf({ endpoint }: Pick<Ec2Settings, 'endpoint'>): string | undefined {
  const isAws = endpoint === undefined || /\.(amazonaws\.com(\.cn)?|api\.aws)$/.test(new URL(endpoint).hostname)
  return isAws ? undefined : endpoint
}

/** The parameters that encrypt a disk or a volume. Organizations often deny requests without them. */
export function encryptionOf({ kms_key: key }: Pick<Ec2Settings, 'kms_key'>): { Encrypted?: true; KmsKeyId?: string } {
  return key === 'none' ? {} : { Encrypted: true, ...(key !== undefined && { KmsKeyId: key }) }
}

/** Whether a region is in China or GovCloud, or is isolated. Those have other accounts, and fewer services. */
export function isOtherPartition(region: string): boolean {
  return /^(cn|eusc|us-gov|\w+-iso\w?)-/.test(region)
}
