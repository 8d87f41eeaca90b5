import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'
import '@xyflow/react/dist/base.css'
import { Stack, Text, useComputedColorScheme } from '@mantine/core'
import { useElementSize } from '@mantine/hooks'
import type { ClusterMesh } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import {
  BaseEdge,
  Controls,
  type EdgeProps,
  ReactFlow,
  ReactFlowProvider,
  useReactFlow,
  type Viewport,
} from '@xyflow/react'
import { type KeyboardEvent, useEffect, useMemo, useRef, useState } from 'react'
import { type LinkEdge, toEdges, toNodes } from './flow-elements.ts'
import { directionOf, isReachable, nextBox } from './keyboard-navigation.ts'
import { layOutMesh } from './layout.ts'
import { type MapActions, MapActionsContext } from './map-actions.ts'
import { MapBox } from './map-box.tsx'
import { cloudWidth, type MapLayout, SIZES } from './map-model.ts'

const NODE_TYPES = { box: MapBox }
const EDGE_TYPES = { line: MapEdge }
const MARGIN = 20
const MIN_ZOOM = 0.3
/** Smallest zoom at which labels are readable. It limits how many clouds share a row. */
const READABLE_ZOOM = 0.75
const HEIGHT = { min: 240, max: 760 } as const
/** Width in pixels below which a cloud has two columns of tiles instead of three. */
const NARROW = 560

interface ClusterMapProps {
  readonly mesh: ClusterMesh
  readonly machines: readonly ClusterMachine[]
  readonly definition: ClusterDefinition
  readonly isStale: boolean
  /** Member whose panel is open. */
  readonly chosen: string | undefined
  readonly onOpen: (peer: string) => void
}

/** Interactive map of a cluster: its clouds, its members and the connections known to the coordinator. */
export function ClusterMap(props: ClusterMapProps) {
  const { ref, width } = useElementSize()
  const reporters = new Set(props.mesh.links.map(({ reportedBy }) => reportedBy))
  const hasOthers = [...reporters].some((peer) => peer !== props.mesh.coordinator)
  return (
    <Stack gap="xs">
      <div ref={ref} className="mesh-frame" data-stale={props.isStale || undefined}>
        {width > 0 && (
          <ReactFlowProvider>
            <Canvas {...props} width={width} />
          </ReactFlowProvider>
        )}
      </div>
      <Text size="sm" c="dimmed">
        Lines show the coordinator’s connections{hasOthers ? ' and those reported by members' : ''}. Dashed lines are
        relayed. Connections between other members are not shown. Each box shows the status, when the member was last
        seen and its round-trip time. Use the arrow keys to move between boxes and Enter to open one. The Members tab
        shows the same data as a table.
      </Text>
    </Stack>
  )
}

function Canvas({ mesh, machines, definition, chosen, onOpen, width }: ClusterMapProps & { readonly width: number }) {
  const scheme = useComputedColorScheme('light')
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set())
  const columns = width < NARROW ? 2 : 3
  const cloudsPerRow = cloudsBeside(columns, width)
  const layout = useMemo(
    () => layOutMesh({ mesh, definition, opened, columns, cloudsPerRow }),
    [mesh, definition, opened, columns, cloudsPerRow],
  )
  const nodes = useMemo(() => toNodes(layout), [layout])
  const edges = useMemo(() => toEdges(layout, chosen), [layout, chosen])
  const view = useFirstView(layout, width)
  const toggle = (id: string) => setOpened((before) => new Set(before).symmetricDifference(new Set([id])))
  const { actions, frame } = useKeyboard(layout, { machines, chosenId: chosen, onOpen, onToggle: toggle })
  const height = Math.min(HEIGHT.max, Math.max(HEIGHT.min, layout.height * view.zoom + 2 * MARGIN))
  return (
    <section ref={frame} style={{ height }} aria-label="Cluster map">
      <MapActionsContext value={actions}>
        <ReactFlow
          nodes={nodes}
          edges={edges}
          proOptions={{ hideAttribution: true }}
          nodeTypes={NODE_TYPES}
          edgeTypes={EDGE_TYPES}
          defaultViewport={view}
          colorMode={scheme}
          minZoom={MIN_ZOOM}
          maxZoom={1.5}
          nodesDraggable={false}
          nodesConnectable={false}
          nodesFocusable={false}
          edgesFocusable={false}
          elementsSelectable={false}
          disableKeyboardA11y
          zoomOnScroll={false}
          preventScrolling={false}
        >
          <Controls showInteractive={false} position="top-left" />
        </ReactFlow>
      </MapActionsContext>
    </section>
  )
}

function cloudsBeside(columns: number, width: number): number {
  const available = (width - 2 * MARGIN) / READABLE_ZOOM - SIZES.trunk
  return Math.max(1, Math.floor((available + SIZES.cloudGap) / (cloudWidth(columns) + SIZES.cloudGap)))
}

/** Returns the viewport that fits the full width, and reapplies it when the window or layout width changes. */
function useFirstView(layout: MapLayout, width: number): Viewport {
  const { setViewport } = useReactFlow()
  const zoom = Math.min(1, Math.max(MIN_ZOOM, (width - 2 * MARGIN) / layout.width))
  const x = (width - layout.width * zoom) / 2
  useEffect(() => void setViewport({ zoom, x, y: MARGIN }), [setViewport, zoom, x])
  return { zoom, x, y: MARGIN }
}

type Reactions = Pick<MapActions, 'machines' | 'chosenId' | 'onOpen' | 'onToggle'>

/** Implements a roving tab index: one Tab stop, with arrow keys moving between boxes. Pans to the focused box. */
function useKeyboard(layout: MapLayout, reactions: Reactions) {
  const frame = useRef<HTMLDivElement>(null)
  const [focusedId, setFocusedId] = useState<string>()
  const flow = useReactFlow()
  const reachable = layout.boxes.filter(isReachable)
  const current = reachable.find(({ id }) => id === focusedId) ?? reachable[0]

  const showBox = (id: string) => {
    const box = layout.boxes.find((candidate) => candidate.id === id)
    const size = frame.current
    if (box === undefined || size === null) return
    const { x, y, zoom } = flow.getViewport()
    const left = box.x * zoom + x
    const top = box.y * zoom + y
    const isSeen =
      left >= 0 &&
      top >= 0 &&
      left + box.width * zoom <= size.clientWidth &&
      top + box.height * zoom <= size.clientHeight
    if (!isSeen) void flow.setCenter(box.x + box.width / 2, box.y + box.height / 2, { zoom })
  }
  const actions: MapActions = {
    ...reactions,
    currentId: current?.id,
    onFocus: (id) => {
      setFocusedId(id)
      showBox(id)
    },
    onKeyDown: (event: KeyboardEvent, id) => {
      const direction = directionOf(event.key)
      const next = direction === undefined ? undefined : nextBox(layout.boxes, id, direction)
      if (direction !== undefined) event.preventDefault()
      if (next === undefined) return
      const button = frame.current?.querySelector<HTMLElement>(`[data-box="${CSS.escape(next)}"]`)
      button?.focus({ preventScroll: true })
    },
  }
  return { actions, frame }
}

/** Draws one connection, dashed if it is relayed. */
function MapEdge({ id, data }: EdgeProps<LinkEdge>) {
  const path = (data?.points ?? []).map(({ x, y }, index) => `${index === 0 ? 'M' : 'L'} ${x} ${y}`).join(' ')
  return (
    <BaseEdge
      id={id}
      path={path}
      interactionWidth={0}
      style={data?.isRelayed === true ? { strokeDasharray: '5 4' } : {}}
    />
  )
}
