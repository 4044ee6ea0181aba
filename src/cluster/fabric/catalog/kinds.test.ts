import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { serviceSample } from '../../../../test/support/catalog-entries.ts'
import { catalogRecords, type ServiceEntry } from '../../../core/wire/index.ts'
import { sameContent } from './kinds.ts'

const letter = fc.constantFrom('a', 'b')
const service = fc
  .record({
    tags: fc.array(letter, { maxLength: 1 }),
    metadata: fc.dictionary(letter, fc.constantFrom(1, '1'), { maxKeys: 1 }),
    advertised_at: fc.nat(1),
    ttl_seconds: fc.constantFrom(30, 60),
  })
  .map((more) => serviceSample('feed', more))

it('entries have the same content if they serialise identically apart from their timestamps', async () => {
  const printed = (entry: ServiceEntry) =>
    catalogRecords.services.write({ ...entry, advertised_at: 0, ttl_seconds: 1 })
  await fc.assert(
    fc.property(service, service, (a, b) => {
      expect(sameContent('services', a, b)).toBe(printed(a) === printed(b))
    }),
  )
})
