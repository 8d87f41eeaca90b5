import { Paper, Stack, Switch, Title } from '@mantine/core'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'

const queryKey = ['market', 'counting']

/** Setting that controls whether the account's machines count toward market usage statistics. */
export function UsageStatisticsSection() {
  const { data: isCounted } = useQuery({ queryKey, queryFn: ({ signal }) => api.market.isCounted({ signal }) })
  const client = useQueryClient()
  const change = useMutation({
    mutationFn: (willBeCounted: boolean) => api.market.setCounted(willBeCounted),
    onSuccess: () => client.invalidateQueries({ queryKey: ['market'] }),
  })
  return (
    <Paper component="section" withBorder p="md">
      <Stack>
        <Title order={2}>Market</Title>
        {change.error !== null && <ProblemAlert error={change.error} />}
        <Switch
          label="Include my machines in usage statistics"
          description="Listings show how many machines use them, including cluster machines, and on how many the apply failed. Counts are anonymous and appear only once a listing has at least 5 users."
          checked={change.isPending ? change.variables : (isCounted ?? false)}
          disabled={isCounted === undefined || change.isPending}
          onChange={(event) => change.mutate(event.currentTarget.checked)}
        />
      </Stack>
    </Paper>
  )
}
