/**
 * The user who owns the jobs of a schedule. It travels and lies in PostgreSQL as one of the options
 * of the message. In SQLite it is a member of the schedule.
 */
import { InvalidOptionError, userJobId } from '../../../core/wire/index.ts'
import type { QueueSendOptions } from '../../wire/index.ts'
import { digestOf } from './publication-key.ts'

/** The length of a generated id, so that a schedule takes each user that `submit` takes. */
const ID_CHARACTERS = 26

export interface OwnedOptions {
  readonly options: QueueSendOptions
  readonly user?: string | undefined
}

/** @throws {InvalidOptionError} If the user's id is invalid, or too long for the id of a job. */
export function splitUser(given: QueueSendOptions & { readonly user?: unknown }): OwnedOptions {
  const { user, ...options } = given
  if (user === undefined) return { options }
  if (typeof user !== 'string' || user === '')
    throw new InvalidOptionError('the user of a schedule must be a non-empty string')
  tickId({ user }, [])
  return { options, user }
}

export function joinUser({ options, user }: OwnedOptions): object {
  return { ...options, user }
}

/** Returns the id of a tick's message. Equal parts give the same id. */
export function tickId(
  { user }: Pick<OwnedOptions, 'user'>,
  parts: readonly (number | string)[],
): string {
  return user === undefined
    ? digestOf(parts)
    : userJobId(user, digestOf(parts).slice(0, ID_CHARACTERS))
}
