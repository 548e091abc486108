# Made by scripts/package.ts out of a tree that is complete: nothing is compiled, stripped or searched for what it needs.
%global __os_install_post %{nil}
%global _build_id_links none
%global debug_package %{nil}
%global _binary_payload %{given_payload}

Name: slotkeeper
Version: %{given_version}
Release: 1
Summary: %{given_summary}
License: MIT
AutoReqProv: no
Requires: glibc >= 2.28, libstdc++, libatomic, util-linux
Recommends: polkit

%description
%{given_description}

%install
cp -a %{given_tree}/. %{buildroot}

%files
%config(noreplace) /etc/slotkeeper/slotkeeper.yml
/usr/bin/slotkeeper
/usr/lib/slotkeeper
/usr/lib/systemd/system/slotkeeper.service
/usr/lib/systemd/system/slotkeeper-connect.service
/usr/share/bash-completion/completions/slotkeeper
/usr/share/polkit-1/rules.d/slotkeeper.rules
%doc /usr/share/doc/slotkeeper
/usr/share/man/man1/slotkeeper.1.gz

# $1: how many versions are there afterwards
%post
if [ "$1" -gt 1 ]; then what=upgraded; else what=installed; fi
/usr/lib/slotkeeper/service-hook $what || :

%preun
if [ "$1" = 0 ]; then /usr/lib/slotkeeper/service-hook removing || :; fi
