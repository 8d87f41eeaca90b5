import { type ConfigOf, type Field, type FieldDecoder, flag, integer, oneOf } from '@muster/runtime/config/config.ts'
import { guestNames } from '../settings/guest-settings.ts'
import { apiUrl, currency, flavorPrices, money, names, optionalText } from '../settings/setting-decoders.ts'
import { volumePrice } from '../settings/volume-settings.ts'

const region: FieldDecoder<string> = (value) =>
  /^[a-z0-9-]{2,40}$/i.test(value) ? { value } : { problem: 'must be a region such as eu-west-1' }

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
  /** Whether every machine gets a public address, for subnets whose only way out is an internet gateway. */
  public_addresses: { decode: flag, default: false } as Field<boolean>,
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
