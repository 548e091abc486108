"""Prints what Patroni makes of each configuration in the JSON file that is named. See meaning.ts for our side."""

import json
import logging
import os
import shlex
import sys
import tempfile
from types import SimpleNamespace

from patroni import global_config
from patroni.config import Config
from patroni.dcs import Cluster
from patroni.dcs.consul import Consul
from patroni.postgresql.config import ConfigHandler
from patroni.postgresql.mpp import Null
from patroni.tags import Tags
from patroni.utils import split_host_port


class MemberTags(Tags):
    tags = None

    def __init__(self, tags):
        self.tags = self._filter_tags(tags)


def parameters_of(config):
    server = SimpleNamespace(scope=config['scope'], major_version=170000, role='replica', mpp_handler=SimpleNamespace(
        adjust_postgres_gucs=lambda parameters: None))
    handler = SimpleNamespace(_postgresql=server, _server_parameters={}, _config_dir='/',
                              CMDLINE_OPTIONS=ConfigHandler.CMDLINE_OPTIONS)
    parameters = ConfigHandler.get_server_parameters(handler, config['postgresql'])
    return {name.lower(): str(value) for name, value in parameters.items() if value is not None}


def slots_of():
    slots = {}
    for name, slot in global_config.permanent_slots.items():
        if Cluster.is_physical_slot(slot):
            slots[name] = 'physical'
        elif Cluster.is_logical_slot(slot):
            slots[name] = '{database} {plugin}'.format(**slot)
    return slots


def meaning_of(path, env, stored):
    os.environ.clear()
    os.environ.update(env)
    config = Config(path)
    cluster = json.loads(stored or json.dumps(config['bootstrap']['dcs']))
    if cluster and not config.set_dynamic_configuration(cluster):
        raise ValueError('the cluster configuration is refused')
    global_config.update(None, {'': None, **cluster})
    # As patronictl, which creates no session. Nothing is sent.
    common = {name: config[name] for name in ('namespace', 'name', 'scope', 'retry_timeout', 'ttl') if name in config}
    consul = Consul({**config['consul'], **common, 'patronictl': True}, Null())
    tags = MemberTags(config.get('tags', {}))
    postgresql = config['postgresql']
    superuser = postgresql['authentication']['superuser']
    commands = {**(postgresql.get('callbacks') or {}), 'pre_promote': postgresql.get('pre_promote')}
    return {
        'name': str(config['name']),
        'keys': consul.client_path(''),
        'consul': consul._client.http.base_uri,
        'token': consul._client.token and str(consul._client.token),
        'service_tags': [str(tag) for tag in consul._service_tags],
        'register_service': bool(consul._register_service),
        'restapi': '{0} {1}'.format(*split_host_port(config['restapi']['listen'], None)),
        'restapi_auth': config['restapi'].get('auth'),
        'superuser': '{username} {password}'.format(**superuser),
        **{tag: bool(getattr(tags, tag)) for tag in ('nofailover', 'nosync', 'nostream', 'clonefrom', 'noloadbalance')},
        'failover_priority': max(0 if tags.nofailover else 1, tags.failover_priority),
        'sync_priority': max(0 if tags.nosync else 1, tags.sync_priority),
        **{name: config[name] for name in ('ttl', 'loop_wait', 'retry_timeout')},
        'pause': global_config.is_paused,
        'synchronous_mode': global_config.is_synchronous_mode,
        'quorum': global_config.is_synchronous_mode and global_config.is_quorum_commit_mode,
        'synchronous_mode_strict': global_config.is_synchronous_mode_strict,
        'failsafe_mode': global_config.check_mode('failsafe_mode'),
        'check_timeline': global_config.check_mode('check_timeline'),
        'standby_cluster': global_config.is_standby_cluster,
        **{name: getattr(global_config, name) for name in (
            'synchronous_node_count', 'maximum_lag_on_failover', 'maximum_lag_on_syncnode', 'primary_start_timeout',
            'primary_stop_timeout', 'member_slots_ttl', 'use_slots')},
        **{name: bool(postgresql.get(name)) for name in (
            'use_pg_rewind', 'remove_data_directory_on_rewind_failure', 'remove_data_directory_on_diverged_timelines')},
        'pg_hba': postgresql.get('pg_hba') or None,
        'commands': {name: shlex.split(command) for name, command in commands.items() if command},
        'slots': slots_of(),
        'parameters': parameters_of(config),
    }


def answer(path, env, stored):
    try:
        return {'meaning': meaning_of(path, env, stored)}
    except Exception as error:
        return {'refused': repr(error)}


def main():
    logging.disable()
    with open(sys.argv[1]) as file:
        cases = json.load(file)
    answers = []
    with tempfile.NamedTemporaryFile() as scratch:
        for case in cases:
            with open(scratch.name, 'w') as file:
                file.write(case['text'])
            answers.append({
                'original': answer(scratch.name, case['env'], None),
                'stored': case['stored'] and answer(scratch.name, case['env'], case['stored']),
            })
    json.dump(answers, sys.stdout)


main()
