import { expect, it } from 'vitest'

it('wants to be alone', () => expect(process.env.FIRST_WAS_HERE).toBeUndefined())

if (process.env.FIRST_WAS_HERE !== undefined) it('is there only after the first file', () => {})
