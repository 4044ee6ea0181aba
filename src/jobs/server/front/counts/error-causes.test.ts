import { expect, it } from 'vitest'
import { storedError } from '../../../../core/wire/index.ts'
import { ErrorCauses } from './error-causes.ts'

it('shows errors with one text by their commonest recent cause', () => {
  const causes = new ErrorCauses()
  const after = (times: number, cause?: Error) => {
    const error = storedError(new Error('not saved', { cause }))
    for (let time = 0; time < times; time++) causes.note('saves', 'not saved', error)
    return [causes.commonest('saves', 'not saved'), causes.latest('saves', 'not saved')]
  }
  after(500, new Error('full'))
  expect(after(1, new Error('locked'))).toEqual(['Error: full', 'Error: locked'])
  expect(after(1)).toEqual(['Error: full', 'not saved'])
  expect(after(20, new Error('locked'))).toEqual(['Error: locked', 'Error: locked'])
})
