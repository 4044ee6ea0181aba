/**
 * A node's effective settings: those that it started with plus any reloaded since, and the origin
 * of each.
 */
import type { Cancel, Clock } from '../../../core/base/index.ts'
import {
  type ReadAgain,
  type SettingOrigin,
  type Settings,
  type ShownSetting,
  shownSettings,
  snakeCase,
} from '../../../core/settings/index.ts'

export interface GivenSettings {
  readonly settings: Settings
  readonly originOf: SettingOrigin
  /**
   * The settings that came from options or environment variables. Reloading the settings file does
   * not change them.
   */
  readonly givenApart?: ReadonlySet<string> | undefined
  /** Reads the settings file again. Undefined if there is no settings file. */
  readonly again?: ReadAgain | undefined
}

export class SettingsInForce {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #given: GivenSettings
  readonly #reloadedOrigins = new Map<string, SettingOrigin>()
  readonly #observers = new Set<() => void>()
  #current: Settings
  #changedAt: number | undefined

  constructor(clock: Pick<Clock, 'wall'>, given: GivenSettings) {
    this.#clock = clock
    this.#given = given
    this.#current = given.settings
  }

  get current(): Settings {
    return this.#current
  }

  /**
   * When settings were last reloaded, in Unix seconds. Undefined if that has not happened since the
   * start.
   */
  get changedAt(): number | undefined {
    return this.#changedAt
  }

  get givenApart(): ReadonlySet<string> | undefined {
    return this.#given.givenApart
  }

  get again(): ReadAgain | undefined {
    return this.#given.again
  }

  takeUp(changes: Partial<Settings>, originOf: SettingOrigin): void {
    this.#current = { ...this.#current, ...changes }
    this.#changedAt = this.#clock.wall()
    for (const key of Object.keys(changes)) this.#reloadedOrigins.set(snakeCase(key), originOf)
    for (const observer of this.#observers) observer()
  }

  /** Calls the observer whenever settings have been taken up. */
  observe(observer: () => void): Cancel {
    this.#observers.add(observer)
    return () => void this.#observers.delete(observer)
  }

  /**
   * Returns the settings for display, with secrets masked.
   * @param now The settings that operators have since changed by other means.
   */
  shown(now: Partial<Settings> = {}): readonly ShownSetting[] {
    const changed = new Set(Object.keys(now).map(snakeCase))
    return shownSettings({ ...this.#current, ...now }, (path) => {
      const [key = ''] = path
      if (changed.has(key)) return 'changed while it runs'
      return (this.#reloadedOrigins.get(key) ?? this.#given.originOf)(path)
    })
  }
}
