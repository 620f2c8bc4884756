"""Each question notices a wrong answer, and only a relevant caution excuses one."""

from dataclasses import replace

from tests.twins import with_services
from tests.twins.cautions import doubts_waits, mentions_backlog
from tests.twins.questions import QUESTIONS, Twin
from tests.twins.ways import WAYS


def without_trouble(system, ends):
    """Build a system in which no job waits, none is slowed down and none fails."""
    jobs = tuple(
        replace(job, work=dict.fromkeys(job.work, system.until / 1000), fails=False)
        for job in system.jobs
    )
    other = replace(system, servers=dict.fromkeys(system.servers, 50), jobs=jobs)
    return with_services.backends(other, ends)


def test_every_question_finds_fault_with_a_different_system():
    way = replace(WAYS["backends"], build=without_trouble)
    satisfied = set(QUESTIONS)
    for seed in (0, 1):
        twin = Twin(way, seed)
        satisfied -= {
            question
            for question in satisfied
            if any(answer.verdict == "wrong" for answer in twin.ask(question))
        }
    assert not satisfied


def test_caution_about_a_stage_excuses_only_its_waits():
    cautions = Twin(WAYS["custom_without_jobs"], 0).breakdown.cautions
    assert doubts_waits(cautions, "drill")
    assert not doubts_waits(cautions, "oven")
    assert not mentions_backlog(cautions)
