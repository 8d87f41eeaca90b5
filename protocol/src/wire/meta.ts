import { type Static, Type } from 'typebox'
import { PeerId } from './clusters.ts'
import { Provider } from './providers.ts'

/** `GET /.well-known/muster.json` (no sign-in): what this coordinator is, for programs that were given its address. */
export const Meta = Type.Object({
  name: Type.Literal('muster'),
  /** Version of the program. */
  version: Type.String(),
  /** Versions of the API that it speaks, for example `v2`. */
  apiVersions: Type.Array(Type.String()),
  /** Path in front of the newest of them. */
  apiBase: Type.String(),
  /** Address of the pages. */
  url: Type.String(),
  /** Whether people may create accounts with a password. */
  isRegistrationOpen: Type.Boolean(),
  /** Identity providers with which people can sign in; absent when there are none. */
  providers: Type.Optional(Type.Array(Provider)),
  /** Peer id and addresses of the coordinator's own member; absent when the mesh is off. */
  mesh: Type.Optional(
    Type.Object({
      peer: PeerId,
      /** Multiaddrs without the peer, best first. */
      addresses: Type.Array(Type.String()),
    }),
  ),
})
export type Meta = Static<typeof Meta>
