import { hkdfSync } from 'node:crypto'
import type { ConnectionEncrypter } from '@libp2p/interface'
import { type ICryptoInterface, type NoiseComponents, noise } from '@libp2p/noise'
import { defaultCrypto, nodeCrypto } from '@libp2p/noise/crypto'

const KEY_BYTES = 32

/**
 * The ciphers of Node for messages of all sizes. By default, noise encrypts small ones with WebAssembly, and derives
 * keys in JavaScript, which is slow without a JIT.
 */
export const NATIVE_CIPHERS: ICryptoInterface = {
  ...defaultCrypto,
  chaCha20Poly1305Encrypt: nodeCrypto.chaCha20Poly1305Encrypt,
  chaCha20Poly1305Decrypt: nodeCrypto.chaCha20Poly1305Decrypt,
  getHKDF(chainingKey, material) {
    const keys = new Uint8Array(hkdfSync('sha256', material, chainingKey, '', 3 * KEY_BYTES))
    return [keys.subarray(0, KEY_BYTES), keys.subarray(KEY_BYTES, 2 * KEY_BYTES), keys.subarray(2 * KEY_BYTES)]
  },
}

/**
 * Configures noise with {@link NATIVE_CIPHERS}; the wire format is the same.
 *
 * Gain: V8 needs no WebAssembly compiler, so the agent can run with its compilers switched off, which saves 16 MiB of
 * resident memory. Without the flags for that it gains nothing. It costs a few microseconds for each small message.
 */
export function noiseWithNativeCiphers(): (components: NoiseComponents) => ConnectionEncrypter {
  return noise({ crypto: NATIVE_CIPHERS })
}
