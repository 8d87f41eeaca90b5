import { hasJoinFile } from '../cluster/join-file.ts'
import { searchUserData } from '../user-data/search-user-data.ts'
import type { AgentDeps } from './run-agent.ts'

/** Whether this machine belongs to a cluster, or is about to join one. */
export interface Joining {
  isMember(): boolean
  /** Calls the listener whenever it may have changed. */
  follow(listener: (isMember: boolean) => void): void
}

/**
 * Checks the user-data at startup. It is applied later, and no PIN may be shown in the meantime if it joins a cluster.
 */
export async function openJoining({ cluster, userData }: Pick<AgentDeps, 'cluster' | 'userData'>, root: string) {
  const isNamed = userData !== undefined && (await isMadeMember(root))
  let hasFile = await hasJoinFile(root)
  const joining: Joining = {
    // If the user-data context failed, the owner may need a PIN to fix the machine.
    isMember: () => hasFile || (isNamed && userData?.view()?.phase !== 'failed'),
    follow(listener) {
      cluster.membership.onChange(() => {
        hasFile = cluster.membership.view() !== undefined
        listener(joining.isMember())
      })
      userData?.onChange(() => listener(joining.isMember()))
    },
  }
  return joining
}

async function isMadeMember(root: string): Promise<boolean> {
  const found = await searchUserData(root)
  return found.kind === 'context' && found.namesCluster
}
