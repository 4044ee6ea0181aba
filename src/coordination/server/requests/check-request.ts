/**
 * Validates requests, whether they come from a client or from an application in the node's process.
 */
import { CoordinationInputError } from '../../../core/wire/index.ts'
import type { CoordinationRequest } from './requests.ts'

/** The maximum lengths of a name and of a value, in characters. */
const NAME_MAX = 1_024
const VALUE_MAX = 1024 * 1024
/** The maximum number of keys in one write. */
const KEYS_MAX = 1_000
const LEASE_MS = { min: 1_000, max: 3_600_000 }

/** @throws {CoordinationInputError} If the request is invalid. */
export function checkRequest(request: CoordinationRequest): void {
  switch (request.ask) {
    case 'get':
      return checkName('key', request.key)
    case 'write':
      return checkWrite(request)
    case 'acquire': {
      const { holder, holders, info, leaseMs, name } = request
      checkName('lock', name)
      checkName('holder', holder)
      if (info.length > NAME_MAX)
        throw new CoordinationInputError(
          `info has ${info.length} characters, and the limit is ${NAME_MAX}`,
        )
      if (!(leaseMs >= LEASE_MS.min && leaseMs <= LEASE_MS.max))
        throw new CoordinationInputError(
          `lease_seconds is ${leaseMs / 1000}, and must be from 1 to 3600`,
        )
      if (!Number.isInteger(holders) || holders < 1)
        throw new CoordinationInputError(`holders is ${holders}, and must be at least 1`)
    }
  }
}

function checkWrite({ expected, writes }: Extract<CoordinationRequest, { ask: 'write' }>): void {
  const keys = new Set<string>()
  let size = 0
  for (const { key, value } of writes) {
    checkName('key', key)
    if (keys.has(key))
      throw new CoordinationInputError(`${key} is changed twice in one write: name each key once`)
    keys.add(key)
    size += value?.length ?? 0
    if (size > VALUE_MAX)
      throw new CoordinationInputError(
        writes.length === 1
          ? `the value of ${key} has ${size} characters, and the limit is ${VALUE_MAX}: keep large values in the cache or a queue`
          : `the values of one write have more than ${VALUE_MAX} characters together: write them in several steps`,
      )
  }
  if (writes.length > KEYS_MAX || expected.length > KEYS_MAX)
    throw new CoordinationInputError(
      `a write has at most ${KEYS_MAX} keys, and so have its conditions: write them in several steps`,
    )
  for (const { key, revision } of expected) {
    checkName('key', key)
    if (!Number.isSafeInteger(revision) || revision < 0)
      throw new CoordinationInputError(
        `the revision that ${key} must have is ${revision}: take it from an earlier answer, or 0 for a key that must not exist`,
      )
  }
}

function checkName(what: string, name: string): void {
  if (name === '' || name.length > NAME_MAX)
    throw new CoordinationInputError(
      `a ${what} has 1 to ${NAME_MAX} characters; this one has ${name.length}`,
    )
}
