import { withCloudsFilledIn } from '@muster/clusters/definition/ready-cluster.ts'
import { useQuery } from '@tanstack/react-query'
import { cloudsQuery } from '../../api/cloud-queries.ts'
import { Choices } from '../../shell/choices.tsx'
import { READY_CLUSTERS } from './ready-clusters.ts'

/** Lets the user pick a built-in cluster template, which is filled in with all of the account's clouds. */
export function TemplatePicker({ onChoose }: { readonly onChoose: (definition: string) => void }) {
  const clouds = useQuery(cloudsQuery)
  const names = clouds.data?.filter(({ owner }) => owner === undefined).map(({ name }) => name) ?? []
  return <Choices choices={READY_CLUSTERS} onChoose={(ready) => onChoose(withCloudsFilledIn(ready, names))} />
}
