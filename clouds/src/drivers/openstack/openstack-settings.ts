import { type ConfigOf, type Field, oneOf } from '@muster/runtime/config/config.ts'
import { checkPermissions } from '../settings/credentials-file.ts'
import { guestNames } from '../settings/guest-settings.ts'
import { currency, names, optionalText } from '../settings/setting-decoders.ts'
import { volumePrice } from '../settings/volume-settings.ts'

/** Settings of the `openstack` driver. Networks and security groups are given by name or ID. */
export const OPENSTACK_FIELDS = {
  /** Path of a `clouds.yaml` or openrc file (mode 0600). Defaults to the `OS_*` environment variables. */
  credentials: optionalText,
  /** Path of a `secure.yaml`, which is merged into `clouds.yaml`. */
  secure_file: optionalText,
  /** Path of a `clouds-public.yaml`, for entries with a `profile`. */
  profiles_file: optionalText,
  check_permissions: checkPermissions,
  /** The entry to use if `clouds.yaml` has several. */
  cloud: optionalText,
  /** Required if the account has several regions. */
  region: optionalText,
  /** The endpoint interface that is reachable from this host. Defaults to that of the credentials, or `public`. */
  interface: { decode: oneOf('public', 'internal', 'admin'), default: undefined } as Field<
    'public' | 'internal' | 'admin' | undefined
  >,
  /** Network to attach machines to. Required if the project has several. */
  network: optionalText,
  /** External network for floating IPs. Required if there are several. */
  public_network: optionalText,
  /** Defaults to the project's `default` group. */
  security_groups: { decode: names, default: [] } as Field<readonly string[]>,
  /** Replaces `security_groups` for the machines of guests, who are refused without it. */
  guest_security_groups: guestNames,
  /** Cinder volume type for volumes. Defaults to the cloud's default type. */
  volume_type: optionalText,
  /** Cinder availability zone for volumes. Defaults to the cloud's default zone. */
  volume_zone: optionalText,
  volume_price: volumePrice,
  currency: { decode: currency, default: 'EUR' } as Field<string>,
  /** Path of a CA bundle (PEM) for the cloud's endpoints. */
  certificates: optionalText,
} as const

/** The decoded settings. */
export type OpenstackSettings = ConfigOf<typeof OPENSTACK_FIELDS>
