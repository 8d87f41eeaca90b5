from muster.login.recorded_paths import find_recorded_path


def test_only_a_result_is_reported_for_having_the_jobs_path(cluster):
    files = {"started": "", "files": "", "software/plan.json": '{"aliases": ["env"]}'}
    run = cluster.add_run(files, projectPath="study")
    (run.files / "env").mkdir(parents=True)
    (run.files / "env/activate").write_text(str(run.files))
    assert find_recorded_path(run) is None
    (run.files / "meta.yaml").write_text(str(run.files))
    assert find_recorded_path(run) == "meta.yaml"
