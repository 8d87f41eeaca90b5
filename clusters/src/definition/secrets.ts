import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { decodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'

const SECRET_BYTES = 32
/** A placeholder of a context for a secret of its cluster. */
const PLACEHOLDER = /\{\{cluster\.secret\.([a-z0-9-]{1,63})\}\}/g

/**
 * The value of `{{cluster.secret.NAME}}`: the same on all machines of a cluster, and nobody's guess. HKDF-SHA256 of the
 * cluster's seed, in hexadecimal: such a text needs quotes nowhere, and no program takes it for an option.
 *
 * @param seed - of the cluster's `Parcel`
 */
export function clusterSecret(seed: Secret, name: string): Secret {
  return new Secret(
    bytesToHex(hkdf(sha256, decodeBase64url(seed.reveal()), undefined, utf8ToBytes(name), SECRET_BYTES)),
  )
}

/** Names of the secrets that a context uses, sorted; also those in scripts that it holds in encoded form. */
export function secretNamesIn(context: string): readonly string[] {
  const { scripts, ini } = decodeContext(context)
  const values = [...ini.sections.values()].flatMap(({ options }) => [...options.values()].map(({ value }) => value))
  const texts = [context, ...scripts.map(({ text }) => text), ...values]
  return [...new Set(texts.flatMap((text) => Array.from(text.matchAll(PLACEHOLDER), ([, name = '']) => name)))].sort()
}
