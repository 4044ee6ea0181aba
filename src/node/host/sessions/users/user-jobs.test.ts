import { expect, it } from 'vitest'
import { UserRights } from '../../../../cluster/authorization/index.ts'
import type { AdmittedLogin } from '../../../../cluster/users/index.ts'
import type { RpcRequest } from '../../../../core/wire/index.ts'
import { decideOnJobs } from './user-jobs.ts'

const LOGIN = { user: { id: 'ada' }, rights: new UserRights({ submit: ['mine'] }) } as AdmittedLogin

it.each(['queue_job_submit', 'queue_job_status', 'queue_job_cancel'])(
  '%s takes from a user only the named arguments, which are the ones that are checked',
  (fun) => {
    for (const given of [
      { args: ['other'], kwargs: { queue_name: 'mine' } },
      { args: [], kwargs: { queue_name: ['mine'] } },
    ]) {
      const request = { u: 'u', cmds: [{ name: 'a', fun, ...given }] } as never as RpcRequest
      expect(() => decideOnJobs(request, LOGIN, () => 'id', { hiddenJobs: () => [] })).toThrow(
        'by name',
      )
    }
  },
)
