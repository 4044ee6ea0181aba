/** The setting that says whom a node notifies of its alerts. */
import { type NotifierConfig, NotifierConfigError, readNotifierConfig } from '../telemetry/index.ts'
import { isObject, type Kind } from './kinds.ts'
import { Place, snakeCase } from './report.ts'

/**
 * The kind of the alerting configuration. The notifier reads it with the snake_case keys of the
 * file, but code may also use camelCase.
 */
export function notifierConfig(): Kind<NotifierConfig | null, object> {
  return {
    name: 'an object: channels, routing_rules, escalation_policies, templates',
    isOpenObject: true,
    nullable: true,
    secret: true,
    check(raw, place) {
      if (raw === null) return null
      if (!isObject(raw)) return place.wrongType('an object', raw, true)
      try {
        return readNotifierConfig(place.style === 'code' ? inFileForm(raw) : raw)
      } catch (error) {
        if (!(error instanceof NotifierConfigError)) throw error
        for (const { code, message, path } of error.problems) {
          const at = path.reduce(
            (inner: Place, step) =>
              typeof step === 'number' ? inner.item(step) : inner.field(step),
            place,
          )
          at.problem(code, message)
        }
        return undefined
      }
    },
    // Show only each channel's id and backend, because the rest contains addresses and keys.
    show: (value) =>
      value && {
        channels: value.channels.map(({ backend, channel_id }) => ({ channel_id, backend })),
      },
  }
}

/**
 * Reads the option `alerting` of a worker, which has no other settings.
 * @throws {SettingsError}
 */
export function readAlertingOption(given: object): NotifierConfig | undefined {
  const place = new Place('code')
  const config = notifierConfig().check(given, place.field('alerting'))
  place.throwProblems()
  return config?.enabled ? config : undefined
}

/**
 * The keys nested under these fields are chosen by the user, so they are not converted to
 * snake_case.
 */
const FREE_NAMES: ReadonlySet<string> = new Set(['headers', 'metadata'])

function inFileForm(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inFileForm)
  if (!isObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, member]) => [
      snakeCase(key),
      FREE_NAMES.has(key) ? member : inFileForm(member),
    ]),
  )
}
