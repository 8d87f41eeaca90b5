import type { Image as Ec2Image } from '@aws-sdk/client-ec2'
import type { Image } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import { decodeImages } from './decode.ts'
import type { SendEc2Request } from './ec2-client.ts'
import { isOtherPartition } from './ec2-settings.ts'
import { readTokenPages } from './read-pages.ts'

const PAGE_SIZE = 1000

/**
 * The distributions' AWS accounts, and the names of their plain release images. Anybody can publish an image under any
 * name, so only the account proves where it comes from.
 *
 * @see https://wiki.debian.org/Cloud/AmazonEC2Image
 * @see https://documentation.ubuntu.com/aws/aws-how-to/instances/find-ubuntu-images/
 * @see https://wiki.almalinux.org/cloud/AWS.html
 * @see https://rockylinux.org/download
 */
const PUBLISHERS: ReadonlyMap<string, readonly string[]> = new Map([
  // Daily builds have `daily` where a release has its date.
  ['136693071363', ['debian-13-a??64-2*']],
  ['099720109477', ['ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-a??64-server-*']],
  ['764336703387', ['AlmaLinux OS 9.*']],
  ['792107900819', ['Rocky-9-EC2-Base-9.*']],
  // For GPUs. Its account differs between regions, and only AWS can assign this alias.
  ['amazon', ['Deep Learning *Base OSS Nvidia Driver GPU AMI (Ubuntu 24.04) 2*']],
])

/** Lists the distributions' own images. */
export async function listStockImages(
  call: SendEc2Request,
  region: string,
  signal: AbortSignal,
): Promise<readonly Image[]> {
  if (isOtherPartition(region)) return []
  const lists = [...PUBLISHERS].map(async ([owner, names]) => {
    const images = await describeImages(call, [owner], names, signal)
    // An EC2-compatible API may ignore the owner in the request. A product code means a subscription and extra charges.
    return images.filter(
      ({ OwnerId, ImageOwnerAlias, ProductCodes = [] }) =>
        [OwnerId, ImageOwnerAlias].includes(owner) && ProductCodes.length === 0,
    )
  })
  return decodeImages((await Promise.all(lists)).flat(), 'provider')
}

/** Lists the private images that the account may launch, which include those shared with it or with its organization. */
export async function listSharedImages(
  call: SendEc2Request,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly Image[]> {
  const images = await describeImages(call, undefined, names, signal)
  return decodeImages(
    images.filter(({ Public }) => Public === false),
    'third-party',
  )
}

/** Gets one image. @throws {CloudError} invalid - the account has no access to it */
export async function describeImage(call: SendEc2Request, id: string, signal: AbortSignal): Promise<Ec2Image> {
  const { Images } = await call((ec2, options) => ec2.describeImages({ ImageIds: [id] }, options), signal)
  const found = Images?.find(({ ImageId }) => ImageId === id)
  if (found !== undefined) return found
  throw new CloudError('invalid', `EC2 has no image ${id} in this region for this account`)
}

/** Lists the bootable images of some accounts, or else all private ones. @param names - patterns with `*` and `?` */
export async function describeImages(
  call: SendEc2Request,
  owners: readonly string[] | undefined,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly Ec2Image[]> {
  const Filters = [
    { Name: 'name', Values: [...names] },
    { Name: 'state', Values: ['available'] },
    { Name: 'image-type', Values: ['machine'] },
    ...(owners === undefined ? [{ Name: 'is-public', Values: ['false'] }] : []),
  ]
  const rows = await readTokenPages(async (NextToken) => {
    const token = NextToken === undefined ? {} : { NextToken }
    const request = { Owners: owners && [...owners], Filters, MaxResults: PAGE_SIZE, ...token }
    const { Images = [], NextToken: next } = await call((ec2, options) => ec2.describeImages(request, options), signal)
    return { rows: Images.map((image) => ({ id: image.ImageId ?? '', image })), next: next || undefined }
  })
  return rows.map(({ image }) => image)
}
