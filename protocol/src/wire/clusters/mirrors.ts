import { type Static, Type } from 'typebox'

/** Every user of the cluster can read it, so it has no room for a password, a query or a conda token (`/t/TOKEN`). */
const MirrorUrl = Type.String({
  pattern: '^https?://([A-Za-z0-9.-]+|\\[[0-9A-Fa-f:]+\\])(:[0-9]{1,5})?(?!/t/)(/[A-Za-z0-9._~%+/-]*)?$',
  maxLength: 500,
  description: 'an http or https URL without credentials, such as https://mirror.example.org/path',
})

const DirectHost = Type.String({
  pattern: '^[A-Za-z0-9.:/-]{1,253}$',
  description: 'a host name, a domain or an address, such as .example.org',
})

/** Where a cluster's jobs download their software. */
export const Mirrors = Type.Object({
  /** Replaces the host of all conda channels. */
  conda: Type.Optional(MirrorUrl),
  /** A simple index that replaces PyPI. */
  pypi: Type.Optional(MirrorUrl),
  /** Replaces Docker Hub. */
  registry: Type.Optional(MirrorUrl),
  proxy: Type.Optional(MirrorUrl),
  /** Hosts that are reached without the proxy. */
  noProxy: Type.Optional(Type.Array(DirectHost, { maxItems: 64 })),
})
export type Mirrors = Static<typeof Mirrors>

/** Lists the mirrors that are set. Unknown keys are left out, because nothing has validated them. */
export function listMirrors(mirrors: Mirrors = {}): readonly (readonly [key: keyof Mirrors, value: string])[] {
  const keys = Object.keys(Mirrors.properties) as (keyof Mirrors)[]
  return keys.map((key) => [key, String(mirrors[key] ?? '')] as const).filter(([, value]) => value !== '')
}
