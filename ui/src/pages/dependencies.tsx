/** Which hosts and databases does the application use, and which of them are slow or fail? */
import { faults, problemsOfWork } from '../data/fabric.ts'
import { useRecentWork } from '../data/usage.ts'
import { Filter } from '../parts/filter.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { WorkCharts } from '../parts/work-charts.tsx'
import { Subjects } from '../parts/work-lists.tsx'

export function Dependencies() {
  const recent = useRecentWork()
  return (
    <>
      <h1>Dependencies</h1>
      <p class="lead">The hosts and databases to which the processes of the nodes send requests.</p>
      <ProblemList problems={problemsOfWork('dependency')} detail="brief" />
      <div class="filters">
        <Filter label="Filter by name" placeholder="Name" />
      </div>
      <Subjects kind="dependency" operation="" title="Requests" head="Dependency" recent={recent} />
      <Subjects
        kind="dependency"
        operation="acquire"
        title="Waits for a connection"
        head="Pool"
        recent={recent}
      />
      <Subjects
        kind="database"
        operation=""
        title="Statements of the nodes"
        head="Database"
        recent={recent}
      />
      <WorkCharts scope={{ kind: 'dependency' }} marked={faults.value} first="">
        <h2>Over time</h2>
      </WorkCharts>
    </>
  )
}
