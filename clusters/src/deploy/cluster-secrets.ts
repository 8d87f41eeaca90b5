import { valuesIn } from '@muster/contexts/userdata/config-node.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { ContextBundle } from '@muster/protocol/wire/clusters/deployments.ts'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'

const SECRET_BYTES = 32
/** Matches a cluster secret placeholder in a context. */
const PLACEHOLDER = /\{\{cluster\.secret\.([a-z0-9-]{1,63})\}\}/g

/**
 * Derives the value of `{{cluster.secret.NAME}}` from the cluster's seed with HKDF-SHA256, so it is unguessable and
 * identical on all machines of the cluster. It is hexadecimal, so it never needs quoting and is never mistaken for a
 * command-line option.
 *
 * @param seed - the seed in the cluster's `ContextBundle`
 */
export function clusterSecret(seed: Secret, name: string): Secret {
  return new Secret(hkdf(sha256, decodeBase64url(seed.reveal()), undefined, utf8ToBytes(name), SECRET_BYTES).toHex())
}

/** The seed that a cluster's host keys are derived from. */
export function hostKeySeedOf({ seed, hostKeySeed }: Pick<ContextBundle, 'seed' | 'hostKeySeed'>): Secret {
  return new Secret(hostKeySeed ?? seed)
}

/** The secret behind a service's ssh host key. No context can obtain it, because their secrets' names have no slash. */
export function hostKeySecret(seed: Secret, service: string): Secret {
  return clusterSecret(seed, `ssh/${service}`)
}

/** The secrets of volumes' backups. The owner sets them, because a derived password would be lost with the cluster. */
export const BACKUP_SECRETS = {
  accessKey: 'backup-access-key',
  secretKey: 'backup-secret-key',
  password: 'backup-password',
} as const

/** The sorted names of the secrets that a context uses, including those in encoded scripts. */
export function secretNamesIn(context: string): readonly string[] {
  const { scripts, ini, cloudConfigs } = decodeContext(context)
  const values = [...ini.sections.values()].flatMap(({ options }) => [...options.values()].map(({ value }) => value))
  const texts = [context, ...scripts.map(({ text }) => text), ...values, ...valuesIn(cloudConfigs)]
  return [...new Set(texts.flatMap((text) => Array.from(text.matchAll(PLACEHOLDER), ([, name = '']) => name)))].sort()
}
