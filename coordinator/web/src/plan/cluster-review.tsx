import { Stack, Text, Title } from '@mantine/core'
import { type ReadReviewOptions, readClusterReview } from '@muster/clusters/review/read-review.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { useQuery } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { QueryView } from '../shell/query-view.tsx'
import { ReviewView } from './review-view.tsx'

/** Lists what a definition's machines run. @param packed - the texts that are about to be deployed */
export function useClusterReview(
  { services }: ClusterDefinition,
  packed?: ReadReviewOptions['packed'],
  owner?: string,
) {
  return useQuery({
    queryKey: ['cluster-review', owner, services, packed?.map(({ text }) => digestText(text))],
    queryFn: ({ signal }) => readClusterReview(api, { services }, { packed, owner, signal }),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
  })
}

/** Shows what a cluster's machines run, by service. Renders nothing if they run nothing. */
export function ClusterReview({ review }: { readonly review: ReturnType<typeof useClusterReview> }) {
  return (
    <QueryView query={review} what="list of commands">
      {(services) =>
        services.length > 0 && (
          <Stack component="section" gap="sm" aria-label="Code and access" className="risky-group">
            <Title order={3}>Code and access</Title>
            {services.map((one) => (
              <div key={one.service}>
                <Text fw={600} size="sm" mb={4} className="breakable">
                  Service {one.service}
                  {one.context !== undefined && `, context ${one.context}`}
                </Text>
                <ReviewView review={one} />
              </div>
            ))}
          </Stack>
        )
      }
    </QueryView>
  )
}
