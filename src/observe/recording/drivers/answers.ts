/** Tells the kind of a driver's result. It keeps no value, and runs no getter and no proxy trap. */
import { isMap, isProxy } from 'node:util/types'
import { ANSWERS } from '../../../core/telemetry/index.ts'

/** Other commands answer nil without having missed anything, as `SET NX` and `LPOP` do. */
const READS: Readonly<Record<string, (reply: unknown) => boolean>> = {
  ...{ GET: isNil, GETEX: isNil, GETDEL: isNil, HGET: isNil, 'JSON.GET': isNil },
  ...{ MGET: hasNil, HMGET: hasNil, HGETALL: isEmpty },
}
const MISS_TESTS = new Map(
  Object.entries(READS).flatMap(([name, test]) => [
    [name, test],
    [name.toLowerCase(), test],
  ]),
)

export function postgresAnswer(command: unknown, rowCount: unknown): string {
  if (command !== 'SELECT') return ANSWERS.done
  return rowCount === 0 ? ANSWERS.noRow : ANSWERS.rows
}

export function pgAnswer(result: unknown): string {
  if (!isInspectable(result)) return ANSWERS.done
  return postgresAnswer(ownValue(result, 'command'), ownValue(result, 'rowCount'))
}

export function mysqlAnswer(result: unknown): string {
  if (!isList(result)) return ANSWERS.done
  return result.length === 0 ? ANSWERS.noRow : ANSWERS.rows
}

export function redisAnswer(command: string, reply: unknown): string {
  const isMiss = MISS_TESTS.get(command)
  if (isMiss === undefined) return ANSWERS.done
  return isMiss(reply) ? ANSWERS.nil : ANSWERS.value
}

function isNil(reply: unknown): boolean {
  return reply === null
}

/** One missing key is enough to send the caller to the source of the data. */
function hasNil(reply: unknown): boolean {
  if (!isList(reply)) return false
  for (let index = 0; index < reply.length; index++)
    if (ownValue(reply, index) === null) return true
  return false
}

function isEmpty(reply: unknown): boolean {
  if (!isInspectable(reply)) return false
  if (isMap(reply)) return Reflect.get(Map.prototype, 'size', reply) === 0
  return (Array.isArray(reply) ? reply : Object.keys(reply)).length === 0
}

function isList(value: unknown): value is readonly unknown[] {
  return isInspectable(value) && Array.isArray(value)
}

function isInspectable(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !isProxy(value)
}

function ownValue(object: object, key: PropertyKey): unknown {
  return Object.getOwnPropertyDescriptor(object, key)?.value
}
