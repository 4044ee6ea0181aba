/**
 * Preloaded: the sources are loaded with the bug in them that `PLANTED_MUTATION` holds. The file
 * itself stays as it is.
 */
import { registerHooks } from 'node:module'
import type { Mutation } from './mutations.ts'

const { file, original, planted } = JSON.parse(process.env.PLANTED_MUTATION as string) as Mutation
const mutated = new URL(`../../${file}`, import.meta.url).href

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    return url === mutated
      ? { ...loaded, source: `${loaded.source}`.replace(original, () => planted) }
      : loaded
  },
})
