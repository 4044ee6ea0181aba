import { readTags, type Tags } from '../../../../jobs/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import type { ManagementRequest } from '../route.ts'

export const TAGS_QUERY = {
  tags: 'Only those with all of these tags, as in tenant=acme,customer=c-17',
}

/** @throws {RequestRefusal} With status 400 if the filter is invalid or empty. */
export function askedTags({ query }: ManagementRequest): Tags | undefined {
  if (query.tags === undefined) return undefined
  const tags = readTags([query.tags].flat().join(','))
  if (typeof tags === 'string') throw new RequestRefusal(400, tags)
  return tags
}
