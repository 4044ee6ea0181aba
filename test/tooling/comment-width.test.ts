import { expect, it } from 'vitest'
import { wideCommentLines, wrapComments } from '../../scripts/wrap-comments.ts'

const words = (count: number) => Array.from({ length: count }, () => 'word').join(' ')

it('reports a comment that is wider than the code, but no string that looks like one', () => {
  const source = `const a = 1\n// ${words(20)}\nconst b = '// ${words(20)}'\n`
  expect(wideCommentLines('a.ts', source)).toEqual([2])
})

it('wraps prose, and gives each tag a line of its own', () => {
  expect(wrapComments('a.ts', `/** ${words(20)} @param a first @returns sum */\nf()`)).toBe(
    `/**\n * ${words(19)}\n * word\n * @param a first\n * @returns sum\n */\nf()`,
  )
})

it('leaves the lines of an example as they are', () => {
  const source = `/**\n * @example\n * first()\n * second('${words(20)}')\n */\nf()`
  expect(wrapComments('a.ts', source)).toBe(source)
  expect(wideCommentLines('a.ts', source)).toEqual([4])
})
