# src/teams/checks.rs has the same limit.
admins: [anonymous]
org_id_label: team
limits: {series: 550}
