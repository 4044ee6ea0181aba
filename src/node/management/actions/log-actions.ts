/** Actions that change a node's log level temporarily, and that restore it early. */
import { Type } from 'typebox'
import { actionsOn } from '../../../cluster/contract/index.ts'
import type { LogLevel } from '../../../core/base/index.ts'
import { logLevels } from '../../../core/telemetry/index.ts'
import { type LogSetting, type LogSwitches, linesText } from '../common/log-switches.ts'

const action = actionsOn<{ readonly log: LogSwitches }>('node')
const MINUTES = 10
const MINUTES_MAX = 1440
const SCOPES_MAX = 200
const SCOPE_CHARACTERS_MAX = 200

interface LogInput {
  readonly level?: LogLevel
  readonly scopes?: readonly string[]
  readonly minutes?: number
}

export const logActions = [
  action({
    name: 'log',
    title: 'Change the log',
    description:
      'Change the log level of a node temporarily. The previous level returns afterwards, without a restart',
    done: 'given another log',
    permission: 'operate',
    undoneBy: 'restore-log',
    endsWithProcess: true,
    input: {
      level: Type.Optional(
        Type.Enum([...logLevels], {
          description: 'Lines of this level and above. DEBUG if no scopes are given either',
        }),
      ),
      scopes: Type.Optional(
        Type.Array(Type.String({ maxLength: SCOPE_CHARACTERS_MAX }), {
          maxItems: SCOPES_MAX,
          description: 'Also DEBUG lines of these components, such as fabric.gossip',
        }),
      ),
      minutes: Type.Optional(
        Type.Integer({
          minimum: 1,
          maximum: MINUTES_MAX,
          default: MINUTES,
          description: 'How long',
        }),
      ),
    },
    preview({ log }, { input, name }) {
      const wanted = wantedOf(log, input)
      return `${name} logs ${linesText({ ...log.log.snapshot(), ...wanted })} for ${minutesOf(input)}, then ${linesText(log.lasting)} again`
    },
    run({ log }, { input, name }) {
      log.changeFor((input.minutes ?? MINUTES) * 60_000, wantedOf(log, input))
      const { debug_scopes, level } = log.status()
      return {
        summary: `${name} logs ${linesText(log.log.snapshot())} for ${minutesOf(input)}`,
        details: { level, debug_scopes, until: log.until },
      }
    },
  }),
  action({
    name: 'restore-log',
    title: 'Restore the log',
    description: 'End a temporary log change early, and restore the previous log settings',
    done: 'given its former log',
    permission: 'operate',
    endsWithProcess: true,
    preview: ({ log }, { name }) =>
      log.until === null ? unchangedText(name) : `${name} logs ${linesText(log.lasting)} again`,
    run({ log }, { name }) {
      return log.restore()
        ? { summary: `${name} logs ${linesText(log.lasting)} again` }
        : { status: 'unchanged' as const, summary: unchangedText(name) }
    },
  }),
]

/** @throws {Error} If no component logs under one of the scopes. */
function wantedOf({ log }: LogSwitches, { level, scopes }: LogInput): LogSetting {
  const [warning] = log.scopes.warnings(scopes ?? [])
  if (warning !== undefined) throw new Error(warning)
  return {
    ...(level !== undefined && { level }),
    ...(scopes !== undefined && { debugScopes: scopes }),
    ...(level === undefined && scopes === undefined && { level: 'DEBUG' }),
  }
}

function minutesOf({ minutes = MINUTES }: LogInput): string {
  return minutes === 1 ? '1 minute' : `${minutes} minutes`
}

function unchangedText(name: string): string {
  return `the log of ${name} has no temporary change`
}
