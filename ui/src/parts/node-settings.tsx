/**
 * Shows a node's settings and the source of each one, with an action to reload the settings file.
 */
import { useSignal } from '@preact/signals'
import type { NodeDetail } from '../../../src/core/wire/monitoring/management.ts'
import type { OfferedAction } from '../../../src/core/wire/monitoring/management-actions.ts'
import type { NodeSettings as Settings } from '../../../src/core/wire/monitoring/management-settings.ts'
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { clock, visible } from '../words.ts'
import { Actions, type Preset } from './actions.tsx'
import { Asked } from './asked.tsx'
import { Heads } from './listing.tsx'
import { WhenOpened } from './when-opened.tsx'

/** Selects the actions that are offered next to the settings. */
export function onSettings({ name }: Pick<OfferedAction, 'name'>): Preset | undefined {
  return name === 'reload-settings' ? {} : undefined
}

/** The settings are only fetched when the user opens this section. */
export function NodeSettings({ node }: { readonly node: NodeDetail }) {
  return (
    <WhenOpened title="Settings">
      <SettingsView node={node} />
    </WhenOpened>
  )
}

function SettingsView({ node }: { readonly node: NodeDetail }) {
  const isWhole = useSignal(false)
  const wanted = useSignal('')
  const state = useAnswer('/nodes/{id}/settings', { parts: { id: node.node_id } })
  return (
    <>
      <div class="ask">
        <label>
          Name has
          <input
            type="search"
            placeholder="route"
            spellcheck={false}
            value={wanted}
            onInput={(event) => (wanted.value = event.currentTarget.value)}
          />
        </label>
      </div>
      <div class="filters">
        <label>
          <input
            type="checkbox"
            checked={isWhole}
            onChange={(event) => (isWhole.value = event.currentTarget.checked)}
          />
          Also defaults
        </label>
        <a href={link('/settings/nodes')}>What differs between nodes</a>
      </div>
      <Asked state={state.value}>
        {({ settings }) => (
          <>
            <p class="quiet">{placeOf(settings)}</p>
            <Actions
              subject="node"
              id={node.node_id}
              name={node.name}
              thing={node}
              preset={onSettings}
            />
            <Rows
              settings={settings.settings.filter(
                ({ from, name }) =>
                  (isWhole.value || from !== null) && name.includes(wanted.value.trim()),
              )}
            />
          </>
        )}
      </Asked>
    </>
  )
}

function placeOf({ changed_at: changed, file }: Settings): string {
  const place =
    file === null ? 'It has no settings file.' : `Its settings file is ${visible(file)}.`
  return changed === null
    ? place
    : `${place} Last changed while it ran: ${clock(changed, now.value)}.`
}

function Rows({ settings }: Pick<Settings, 'settings'>) {
  if (settings.length === 0) return <p class="quiet">There are no such settings.</p>
  return (
    <table>
      <Heads>{[['Setting', 'w-name'], ['Value'], ['From', 'p2']]}</Heads>
      <tbody>
        {settings.map(({ from, name, value }) => (
          <tr key={name}>
            <td class="wrap">{visible(name)}</td>
            <td class="wrap">
              <code>{valueText(value)}</code>
              <div class="below">{visible(from ?? 'default')}</div>
            </td>
            <td class="wrap p2">{visible(from ?? 'default')}</td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

export function valueText(value: unknown): string {
  return visible(JSON.stringify(value) ?? '')
}
