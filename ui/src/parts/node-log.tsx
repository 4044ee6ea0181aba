/** Shows a node's latest log lines, and lets the user temporarily increase its logging. */
import { useSignal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import type { NodeDetail } from '../../../src/core/wire/monitoring/management.ts'
import type { OfferedAction } from '../../../src/core/wire/monitoring/management-actions.ts'
import type { NodeLog as Log } from '../../../src/core/wire/monitoring/monitoring-tools.ts'
import { done } from '../data/actions.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { clock, visible } from '../words.ts'
import { Actions, type Preset } from './actions.tsx'
import { Asked } from './asked.tsx'
import { LEVELS, LogLines } from './log-lines.tsx'

const CHANGE = 'log'
const RESTORE = 'restore-log'

/**
 * Selects the actions for the top of the node's page. `restore-log` is left out, because only the
 * log section knows whether the logging was changed.
 */
export function onNodeItself({ name }: OfferedAction): Preset | undefined {
  return name === RESTORE ? undefined : {}
}

/** The log is only fetched when the user opens this section or increases the node's logging. */
export function NodeLog({ node }: { readonly node: NodeDetail }) {
  const isOpen = useSignal(false)
  const place = useRef<HTMLDetailsElement>(null)
  const isChanged = done.value?.undo?.action === RESTORE
  useEffect(() => {
    if (!isChanged) return
    isOpen.value = true
    place.current?.scrollIntoView({ block: 'start' })
  }, [isChanged])
  return (
    <details
      ref={place}
      class="more-charts"
      open={isOpen.value}
      onToggle={(event) => (isOpen.value = event.currentTarget.open)}
    >
      <summary>Latest log lines</summary>
      {isOpen.value && <LiveLog node={node} />}
    </details>
  )
}

function LiveLog({ node }: { readonly node: NodeDetail }) {
  const level = useSignal('')
  const scope = useSignal('')
  const state = useAnswer('/nodes/{id}/log', {
    parts: { id: node.node_id },
    query: { level: level.value, scope: scope.value.trim() },
  })
  return (
    <>
      <div class="ask">
        <label>
          Level
          <select value={level} onChange={(event) => (level.value = event.currentTarget.value)}>
            <option value="">all levels</option>
            {LEVELS.map((one) => (
              <option key={one} value={one}>{`${one} and above`}</option>
            ))}
          </select>
        </label>
        <label>
          Scope begins with
          <input
            type="search"
            placeholder="fabric.gossip"
            spellcheck={false}
            value={scope}
            onInput={(event) => (scope.value = event.currentTarget.value)}
          />
        </label>
      </div>
      <Asked state={state.value}>
        {({ log }) => (
          <>
            <p class="quiet">{settingOf(log)}</p>
            <Actions
              subject="node"
              id={node.node_id}
              name={node.name}
              thing={node}
              preset={({ name }) =>
                name === CHANGE || (name === RESTORE && log.until !== null) ? {} : undefined
              }
            />
            <LogLines lines={log.lines.toReversed()} />
          </>
        )}
      </Asked>
    </>
  )
}

function settingOf({ debug_scopes: scopes, level, until }: Log): string {
  const more = scopes.length === 0 ? '' : `, and DEBUG lines of ${scopes.map(visible).join(', ')}`
  const end = until === null ? '' : ` until ${clock(until, now.value)}, then as before`
  return `The node logs lines from ${level} on${more}${end}.`
}
