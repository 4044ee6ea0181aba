import { rolldown } from 'rolldown'
import { expect, it } from 'vitest'

it('keeps the name of each error of the client in a minified build', async () => {
  const input = `${import.meta.dirname}/../../../src/client.ts`
  const build = await rolldown({ input, platform: 'browser' })
  const [{ code }] = (await build.generate({ minify: true, format: 'cjs' })).output
  await build.close()
  const exported: Record<string, new (...given: unknown[]) => Error> = {}
  new Function('exports', code)(exported)
  // Two are only base classes, and an `EncodingError` is a `TypeError` by name too.
  const names = Object.keys(exported).filter(
    (name) => /Error$/.test(name) && !/^(?:Encoding|Job|Mpreg)Error$/.test(name),
  )
  const given = Object.assign([], { code: 1, message: '', issues: [] })
  expect(names.length).toBeGreaterThan(30)
  expect(
    names.map(
      (name) =>
        new (exported[name] as never as typeof Error)(
          ...([given, given, given, given] as never as []),
        ).name,
    ),
  ).toEqual(names)
})
