import { isIPv4 } from 'node:net'
import { type ConfigOf, type Field, type FieldDecoder, flag, oneOf, text } from '@muster/runtime/config/config.ts'
import type { Flavor } from '../../cloud/cloud.ts'
import { checkPermissions } from '../settings/credentials-file.ts'
import { gpuDevices, parseGpus } from '../settings/gpu-settings.ts'
import { guestNames } from '../settings/guest-settings.ts'
import { apiUrl, currency, names, optionalText } from '../settings/setting-decoders.ts'
import { volumePrice } from '../settings/volume-settings.ts'

/** The address of a server's API. */
export interface IncusEndpoint {
  /** URL without a trailing slash. */
  readonly url: string
  /** Unix socket path, for a server on this host. */
  readonly socketPath: string | undefined
}

const endpoint: FieldDecoder<IncusEndpoint> = (value) => {
  const [, socketPath] = /^unix:(?:\/\/)?(\/.+)$/.exec(value) ?? []
  if (socketPath !== undefined) return { value: { url: 'http://incus', socketPath } }
  const address = apiUrl(value)
  if ('value' in address) return { value: { url: value.replace(/\/+$/, ''), socketPath: undefined } }
  return { problem: 'must be a URL such as https://incus.example.org:8443 or unix:/var/lib/incus/unix.socket' }
}

/** Incus only downloads images over HTTPS. */
const imageServers: FieldDecoder<readonly string[]> = (value) => {
  if (value === 'none') return { value: [] }
  const urls = value.split(',').map((url) => url.trim().replace(/\/+$/, ''))
  const isValid = urls.every((url) => url.startsWith('https://') && 'value' in apiUrl(url))
  return isValid ? { value: urls } : { problem: 'must be "none" or URLs such as https://images.linuxcontainers.org' }
}

const hostAddress: FieldDecoder<string> = (value) =>
  value === 'none' || isIPv4(value) ? { value } : { problem: 'must be an IPv4 address or "none"' }

const hostPort: FieldDecoder<number> = (value) =>
  /^\d{4,5}$/.test(value) && Number(value) >= 1024 && Number(value) <= 65_000
    ? { value: Number(value) }
    : { problem: 'must be a port from 1024 to 65000' }

const MIB = { MiB: 1, GiB: 1024 } as const
const FLAVOR =
  /^([\w.-]{1,60}) (\d{1,4}) (\d{1,6})(MiB|GiB)(?: (\d{1,6})GiB)?(?: gpus=(\S+))?(?: (\d{1,9}(?:\.\d{1,9})?))?$/

/** A flavor as configured, before the currency is added to its price. */
type FlavorLine = Omit<Flavor, 'price'> & { readonly hourly: number | undefined }

/**
 * Decodes `small 1 2GiB, large 8 32GiB 100GiB gpus=t4:2 0.12`: name, CPUs and memory, then optional disk size, GPUs and
 * hourly price.
 */
const flavors: FieldDecoder<readonly FlavorLine[]> = (value) => {
  const found = value.split(',').map((entry) => flavorOf(entry.trim().replaceAll(/\s+/g, ' ')))
  const validFlavors = found.filter((flavor) => flavor !== undefined)
  const isValid =
    validFlavors.length === found.length && new Set(validFlavors.map(({ id }) => id)).size === validFlavors.length
  return isValid
    ? { value: validFlavors }
    : { problem: 'must be uniquely named flavors, such as "small 1 2GiB, large 8 32GiB 100GiB 0.12"' }
}

function flavorOf(entry: string): FlavorLine | undefined {
  const [, name, cpus, amount, unit, disk, gpuText, hourly] = FLAVOR.exec(entry) ?? []
  const gpus = gpuText === undefined ? undefined : parseGpus(gpuText)
  if (name === undefined || !(Number(cpus) > 0) || (gpuText !== undefined && gpus === undefined)) return undefined
  return {
    id: name,
    name,
    cpus: Number(cpus),
    memoryMiB: Number(amount) * MIB[unit as keyof typeof MIB],
    diskGiB: disk === undefined ? undefined : Number(disk),
    gpus,
    tags: [],
    hourly: hourly === undefined ? undefined : Number(hourly),
  }
}

/** Settings of the `incus` driver, which also supports LXD. */
export const INCUS_FIELDS = {
  /** A URL, or `unix:` followed by a socket path. */
  endpoint: { decode: endpoint } as Field<IncusEndpoint>,
  /** Path of a PEM file with the client certificate and key (mode 0600). Not needed for a socket. */
  credentials: optionalText,
  /** Path of the client certificate, if `credentials` has only the key. */
  client_certificate: optionalText,
  check_permissions: checkPermissions,
  /** SHA-256 fingerprint of the server's certificate, which is usually self-signed. */
  fingerprint: optionalText,
  /** Path of a CA bundle (PEM) for the server, as an alternative to `fingerprint`. */
  certificates: optionalText,
  project: { decode: text, default: 'default' } as Field<string>,
  /** Profiles applied to every machine (disk, network, limits). */
  profiles: { decode: names, default: ['default'] } as Field<readonly string[]>,
  /** Replaces `profiles` for the machines of guests. */
  guest_profiles: guestNames,
  /** Network to attach machines to. If it is missing or empty, they get that of the profiles. */
  network: { decode: (value) => ({ value: value || undefined }), default: undefined } as Field<string | undefined>,
  /** Network for public machines. */
  public_network: optionalText,
  /** For `muster up`: the host's address on which the gateway's ports are published, or `none` to publish none. */
  host_address: { decode: hostAddress, default: undefined } as Field<string | undefined>,
  /** For `muster up`: the first of those ports. */
  host_port: { decode: hostPort, default: undefined } as Field<number | undefined>,
  /** Simplestreams servers whose stock images appear in the catalog. Defaults to the product's own remotes. */
  image_servers: { decode: imageServers, default: undefined } as Field<readonly string[] | undefined>,
  /** The kind of stock images. By default, those from image servers are containers, and local ones can be either. */
  image_type: { decode: oneOf('container', 'virtual-machine'), default: undefined } as Field<
    'container' | 'virtual-machine' | undefined
  >,
  /** Flavors for the catalog. Incus has none of its own. */
  flavors: {
    decode: flavors,
    default: ['micro 1 1GiB', 'small 1 2GiB', 'medium 2 4GiB', 'large 4 8GiB']
      .map(flavorOf)
      .filter((item) => item !== undefined),
  } as Field<readonly FlavorLine[]>,
  /** Storage pool for volumes. Defaults to that of the profiles' root disk. */
  volume_pool: optionalText,
  volume_price: volumePrice,
  /** The GPUs that machines may get, by PCI address. */
  gpu_devices: gpuDevices(/^([\da-f]{4}:)?[\da-f]{2}:[\da-f]{2}\.[0-7]$/, 't4 0000:3b:00.0, t4 0000:5e:00.0'),
  /** Whether containers with GPUs get the host's NVIDIA libraries, which requires `nvidia-container-cli` there. */
  nvidia_runtime: { decode: flag, default: true } as Field<boolean>,
  currency: { decode: currency, default: 'EUR' } as Field<string>,
} as const

/** The decoded settings. */
export type IncusSettings = ConfigOf<typeof INCUS_FIELDS>

/** Converts the configured flavors to catalog entries. */
export function flavorsOf({ flavors: lines, currency: currencyCode }: Pick<IncusSettings, 'flavors' | 'currency'>) {
  return lines.map(({ hourly, ...flavor }): Flavor => {
    return { ...flavor, price: hourly === undefined ? undefined : { amount: hourly, currency: currencyCode } }
  })
}
