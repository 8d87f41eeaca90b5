import { useQuery } from '@tanstack/react-query'
import { cloudsQuery } from '../../api/cloud-queries.ts'
import { AddCloud } from '../../clouds/add-cloud.tsx'
import { CloudTable } from '../../clouds/cloud-table.tsx'
import { NoClouds } from '../../clouds/no-clouds.tsx'
import { Page } from '../../shell/page.tsx'
import { QueryView } from '../../shell/query-view.tsx'

/** `/clouds` */
export function CloudsPage() {
  const clouds = useQuery(cloudsQuery)
  return (
    <Page title="Clouds" lead="Manage the clouds that run your clusters’ machines." actions={<AddCloud />}>
      <QueryView query={clouds} what="clouds">
        {(all) => (all.length === 0 ? <NoClouds /> : <CloudTable clouds={all} />)}
      </QueryView>
    </Page>
  )
}
