import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../../../test/support/sampled.ts'
import { HashBag } from './hash-bag.ts'

it('a bag of hashes has each text until all its copies are deleted', async () => {
  const texts = Array.from({ length: 40 }, (_, n) => `id-${n}`)
  const steps = fc.array(fc.tuple(fc.boolean(), fc.constantFrom(...texts)), { size: 'large' })
  const property = fc.property(steps, (changes) => {
    const bag = new HashBag()
    const model: string[] = []
    for (const [isAdded, text] of changes) {
      if (isAdded) {
        bag.add(text)
        model.push(text)
      } else if (model.includes(text))
        bag.delete(...(model.splice(model.indexOf(text), 1) as [string]))
    }
    const present = () => texts.filter((text) => bag.mayHave(text))
    expect(present()).toEqual(texts.filter((text) => model.includes(text)))
    for (const text of model) bag.delete(text)
    expect(present()).toEqual([])
  })
  await fc.assert(property, { numRuns: sampled(200) })
})
