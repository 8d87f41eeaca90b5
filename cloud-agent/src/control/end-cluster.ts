import { type Static, Type } from 'typebox'
import type { Deployments } from '../deployments/deployments.ts'

/** Lists the clusters that are deployed here, after ending the one with the ID in `end`. */
export const ClustersCommand = Type.Object({ command: Type.Literal('clusters'), end: Type.Optional(Type.String()) })

export const ClustersResponse = Type.Object({
  type: Type.Literal('clusters'),
  clusters: Type.Array(
    Type.Object({
      id: Type.String(),
      name: Type.String(),
      user: Type.String(),
      /** When its revision was signed, in epoch milliseconds. */
      signedAt: Type.Number(),
      otherClouds: Type.Array(Type.String()),
    }),
  ),
})
export type ClustersResponse = Static<typeof ClustersResponse>

/** Carries out a `ClustersCommand`. */
export function handleClustersCommand(
  { end }: Static<typeof ClustersCommand>,
  deployments: Pick<Deployments, 'all' | 'end'>,
): ClustersResponse {
  if (end !== undefined) deployments.end(end)
  const clusters = Array.from(deployments.all().values(), ({ cluster, name, login, signedAt, definition, cloud }) => {
    const otherClouds = definition.clouds.map((one) => one.name).filter((one) => one !== cloud)
    return { id: cluster, name, user: login, signedAt, otherClouds }
  })
  return { type: 'clusters', clusters }
}
