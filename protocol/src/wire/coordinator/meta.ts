import { type Static, Type } from 'typebox'
import { Provider } from '../accounts/providers.ts'
import { PeerId } from '../clusters/clusters.ts'

/** `GET /.well-known/muster.json` (no sign-in): the coordinator's discovery document. */
export const Meta = Type.Object({
  name: Type.Literal('muster'),
  /** Version of the program. */
  version: Type.String(),
  /** Supported API versions, for example `v2`. */
  apiVersions: Type.Array(Type.String()),
  /** Path prefix of the newest API version. */
  apiBase: Type.String(),
  /** URL of the web UI. */
  url: Type.String(),
  /** Whether people may create accounts with a password. */
  isRegistrationOpen: Type.Boolean(),
  /** Present if the market can be read without signing in. */
  isMarketPublic: Type.Optional(Type.Literal(true)),
  /** The identity providers for sign-in; absent if there are none. */
  providers: Type.Optional(Type.Array(Provider)),
  /** Peer id and addresses of the coordinator's own member; absent when the mesh is off. */
  mesh: Type.Optional(
    Type.Object({
      peer: PeerId,
      /** Multiaddrs without the PeerId, best first. */
      addresses: Type.Array(Type.String()),
    }),
  ),
})
export type Meta = Static<typeof Meta>
