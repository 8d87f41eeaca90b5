import type { AgentClient } from '@muster/clusters/operations/agent-client.ts'
import type { DeploymentSource } from '../watch-deployment.ts'

/** The deployment as a cloud agent tells of it, with the events of all clouds. */
export function agentSource(client: AgentClient): DeploymentSource {
  const after: Record<string, number> = {}
  return {
    deployment: async () => (await client.show()).deployment,
    async news() {
      const entries = await client.events(after)
      for (const { cloud, number } of entries) after[cloud] = Math.max(after[cloud] ?? 0, number)
      return entries
    },
  }
}
