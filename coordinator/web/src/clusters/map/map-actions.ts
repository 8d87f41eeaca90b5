import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { createContext, type KeyboardEvent, useContext } from 'react'

/** Interaction state and callbacks shared by all boxes on the map. */
export interface MapActions {
  /** The box that receives focus on Tab. Arrow keys move on from there. */
  readonly currentId: string | undefined
  /** The cluster's machines, with their status. */
  readonly machines: readonly ClusterMachine[]
  readonly chosenId: string | undefined
  readonly onFocus: (id: string) => void
  readonly onKeyDown: (event: KeyboardEvent, id: string) => void
  /** Opens a member's details panel. */
  readonly onOpen: (peer: string) => void
  /** Expands or collapses a group. */
  readonly onToggle: (groupId: string) => void
}

export const MapActionsContext = createContext<MapActions | undefined>(undefined)

/** Returns the actions of the enclosing map. */
export function useMapActions(): MapActions {
  const actions = useContext(MapActionsContext)
  if (actions === undefined) throw new Error('a map box was rendered outside the cluster map')
  return actions
}
