/**
 * The settings of a node as they hold now: those of its start, with what was taken up since, and
 * where each comes from.
 */
import type { Clock } from '../../base/index.ts'
import {
  type ReadAgain,
  type SettingOrigin,
  type Settings,
  type ShownSetting,
  shownSettings,
  snakeCase,
} from '../../settings/index.ts'

export interface GivenSettings {
  readonly settings: Settings
  readonly originOf: SettingOrigin
  /**
   * Those that options or the environment gave: a settings file that is read again does not change
   * them.
   */
  readonly givenApart?: ReadonlySet<string> | undefined
  /** Undefined: there is no settings file. */
  readonly again?: ReadAgain | undefined
}

export class SettingsInForce {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #given: GivenSettings
  readonly #takenUp = new Map<string, SettingOrigin>()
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

  /** Unix seconds; undefined: nothing was taken up since the start. */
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
    for (const key of Object.keys(changes)) this.#takenUp.set(snakeCase(key), originOf)
  }

  /**
   * Secrets are masked.
   * @param now what people have changed by other ways since
   */
  shown(now: Partial<Settings> = {}): readonly ShownSetting[] {
    const changed = new Set(Object.keys(now).map(snakeCase))
    return shownSettings({ ...this.#current, ...now }, (path) => {
      const [key = ''] = path
      if (changed.has(key)) return 'changed while it runs'
      return (this.#takenUp.get(key) ?? this.#given.originOf)(path)
    })
  }
}
