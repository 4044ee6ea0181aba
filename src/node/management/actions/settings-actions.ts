/** Reloads the settings file of a running node. */

import { actionsOn, NeededError } from '../../../cluster/contract/index.ts'
import { changedSettings, SettingsError, snakeCase } from '../../../core/settings/index.ts'
import type { RunningFabric, SettingsInForce } from '../../host/index.ts'
import { takeUpRouting } from '../../host/index.ts'
import type { LogSwitches } from '../common/log-switches.ts'
import { changedByHand } from '../nodes/changed-by-hand.ts'

export interface SettingsControl {
  readonly running: RunningFabric
  readonly log: LogSwitches
  readonly settings: SettingsInForce
}

const action = actionsOn<SettingsControl>('node')

export const settingsActions = [
  action({
    name: 'reload-settings',
    title: 'Read the settings again',
    description:
      'Reload the settings file of a node. The node applies routing and log settings immediately, and reports which others need a restart',
    done: 'given its changed settings',
    permission: 'operate',
    endsWithProcess: true,
    preview(control, { name }) {
      const { takenUp, waiting } = readAgain(control)
      return changeText(name, 'takes up', takenUp, waiting)
    },
    run(control, { name }) {
      const { changes, originOf, takenUp, waiting, warnings } = readAgain(control)
      if (takenUp.length > 0) takeUp(control, changes, originOf)
      return {
        ...(takenUp.length === 0 && { status: 'unchanged' as const }),
        summary: changeText(name, 'took up', takenUp, waiting),
        details: { taken_up: takenUp, need_restart: waiting, warnings },
      }
    },
  }),
]

/**
 * Reads the settings file and returns the differences without applying them.
 * @throws {Error} If there is no settings file, or if it is invalid. The error lists all problems.
 */
function readAgain({ log, running, settings }: SettingsControl) {
  if (settings.again === undefined)
    throw new Error(
      'it was started without a settings file: change its options or variables, and restart it',
    )
  try {
    const { originOf, settings: wanted, warnings } = settings.again.read()
    const { current } = settings
    const now = { ...current, ...changedByHand(running, log, current) }
    const changes = changedSettings(now, wanted)
    const takenUp = Object.keys({ ...changes.routing, ...changes.log }).map(snakeCase)
    return { changes, originOf, takenUp, waiting: changes.waiting, warnings }
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    const why = inOneLine(error)
    throw new Error(`its settings are unchanged, because the file is invalid: ${why}`, {
      cause: error,
    })
  }
}

/**
 * Checks that the settings file is valid before a restart. `force` skips this check, because a
 * newly installed version may support more settings.
 * @throws {NeededError} If a process started now would exit immediately.
 */
export function checkStart({ settings }: Pick<SettingsControl, 'settings'>): void {
  try {
    settings.again?.read()
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error
    const why = inOneLine(error)
    throw new NeededError(
      `it would not start again, because its settings file is invalid: ${why}`,
      {
        cause: error,
      },
    )
  }
}

function inOneLine({ message }: SettingsError): string {
  return message.replaceAll(/(?<!\s)[^\S\n]*\n\s*/g, ' ')
}

function takeUp(
  { log, running, settings }: SettingsControl,
  { log: lines, routing }: ReturnType<typeof readAgain>['changes'],
  originOf: ReturnType<typeof readAgain>['originOf'],
): void {
  if (Object.keys(routing).length > 0) takeUpRouting(running, routing)
  log.change({ level: lines.logLevel, debugScopes: lines.logDebugScopes })
  settings.takeUp({ ...routing, ...lines }, originOf)
}

function changeText(
  name: string,
  verb: string,
  takenUp: readonly string[],
  waiting: readonly string[],
): string {
  if (takenUp.length + waiting.length === 0) return `the settings file of ${name} has not changed`
  const now = takenUp.length === 0 ? 'nothing yet' : takenUp.join(', ')
  const later = waiting.length === 0 ? '' : `. These need a restart: ${waiting.join(', ')}`
  return `${name} ${verb} ${now}${later}`
}
