import { describe, expect, it } from 'vitest'
import { RawJson } from '../../../core/wire/index.ts'
import { CacheInputError } from '../errors.ts'
import { compileCondition } from './conditions.ts'

const event = {
  event_type: 'cache_put',
  cache_key: { namespace: 'fx', identifier: 'eurusd', version: 'v1.0.0', tags: ['major', 'euro'] },
  old_value: null,
  new_value: new RawJson('{"bid":1.0,"units":18446744073709551616,"legs":[{"at":"tokyo"}]}'),
  cache_level: 'L1',
  operation_metadata: { size: new RawJson('3') },
}

const compile = (condition: object) => compileCondition(condition, 'events', Object.keys(event))

describe('conditions', () => {
  it.each<[object, boolean]>([
    [{}, true],
    [{ event_type: 'cache_put', cache_level: 'L1' }, true],
    [{ event_type: 'cache_put', cache_level: 'L2' }, false],
    [{ 'new_value.bid': 1 }, true],
    [{ 'new_value.bid': { $gt: 0.5, $lte: 1 } }, true],
    [{ 'new_value.bid': { $gt: 0.5, $lt: 1 } }, false],
    [{ 'new_value.units': { $gte: 2n ** 64n } }, true],
    [{ 'new_value.legs.0': { at: 'tokyo' } }, true],
    [{ 'new_value.legs.1.at': null }, true],
    [{ old_value: { $ne: null } }, false],
    [{ 'operation_metadata.size': { $gte: 3 } }, true],
    [{ 'cache_key.identifier': { $lt: 'f' } }, true],
    [{ 'cache_key.identifier': { $lt: 7 } }, false],
    [{ 'cache_key.identifier': { $in: ['gbpusd', 'eurusd'] } }, true],
    [{ 'cache_key.tags': { $in: ['euro', 'yen'] } }, true],
    [{ 'cache_key.tags': { $nin: ['euro', 'yen'] } }, false],
    [{ 'new_value.constructor': null }, true],
  ])('%o evaluates to %s', (condition, holds) => {
    expect(compile(condition)(event)).toBe(holds)
  })

  it('are refused if they have an unknown field, an unknown operator or an invalid operand', () => {
    for (const condition of [
      { new_valu: 1 },
      { new_value: { $bigger: 1 } },
      { new_value: { $lt: Number.NaN } },
      { new_value: { $in: 1 } },
    ]) {
      expect(() => compile(condition)).toThrow(CacheInputError)
    }
  })
})
